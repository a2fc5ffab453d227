/**
 * Opens an input so that it can be read several times, because a restore checks the whole input before it writes any
 * key.
 *
 * A pipe can be read only once, so it is copied as it is read. Piped data has often just been decrypted, and must not
 * reach a disk in plaintext. So the temporary file is unlinked, and is encrypted with a key that only this process has.
 */
import { createCipheriv, createDecipheriv, randomBytes } from "node:crypto";
import { readSync } from "node:fs";
import { type FileHandle, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";

export type Input = AsyncDisposable & {
  /** Reads from the start. */
  read(): AsyncIterable<Uint8Array>;
  /**
   * Call it only after a whole `read`. It returns fewer bytes only at the end. It blocks, because there may be millions
   * of small reads.
   */
  readonly readAt?: ((position: number, length: number) => Buffer) | undefined;
};
export type SeekableInput = Input & { readonly readAt: NonNullable<Input["readAt"]> };

/** The temporary file cannot be written. This says nothing about the input. */
export class CopyError extends UsageError {}

const chunkBytes = 1_048_576;
const cipherName = "aes-256-ctr";
const cipherBlockBytes = 16;

/** @param file `-` is the standard input */
export async function openInput(file: string): Promise<SeekableInput> {
  if (file === "-") return copyOnDemand(process.stdin);
  const handle = await open(file);
  if (!(await handle.stat()).isFile()) return copyOnDemand(handle.createReadStream());
  return {
    read: () => readChunks(handle),
    readAt: (position, length) => readRange(handle, position, length),
    [Symbol.asyncDispose]: () => handle.close(),
  };
}

/** Copies the whole stream at once. */
export async function copyStream(
  stream: AsyncIterable<Uint8Array>,
  memoryBytesMax?: number,
): Promise<SeekableInput> {
  const copy = createCopy(memoryBytesMax);
  try {
    for await (const chunk of stream) await copy.append(chunk);
  } catch (error) {
    await copy.close();
    throw error;
  }
  return toInput(copy, async () => undefined);
}

/** Copies only as much as has been read, so that a wrong input is refused before the rest of it fills a disk. */
export function copyOnDemand(stream: Readable, memoryBytesMax?: number): SeekableInput {
  const copy = createCopy(memoryBytesMax);
  const chunks: AsyncIterator<Uint8Array> = stream[Symbol.asyncIterator]();
  let filling = Promise.resolve();
  async function fill(bytes: number): Promise<void> {
    while (copy.size() < bytes) {
      const { done, value } = await chunks.next();
      if (done === true) return;
      await copy.append(value);
    }
  }
  return {
    ...toInput(copy, (bytes) => {
      filling = filling.then(() => fill(bytes));
      return filling;
    }),
    async [Symbol.asyncDispose]() {
      stream.destroy();
      await filling.catch(() => undefined);
      await copy.close();
    },
  };
}

/** @param fill resolves once the copy has that many bytes, or is complete */
function toInput(
  { readAt, close }: ReturnType<typeof createCopy>,
  fill: (bytes: number) => Promise<void>,
): SeekableInput {
  return {
    readAt,
    [Symbol.asyncDispose]: close,
    async *read() {
      for (let position = 0; ; position += chunkBytes) {
        await fill(position + chunkBytes);
        const chunk = readAt(position, chunkBytes);
        if (chunk.length === 0) return;
        yield chunk;
      }
    },
  };
}

/** @param memoryBytesMax only what exceeds this goes to a temporary file */
function createCopy(memoryBytesMax = 64 * 1_048_576) {
  const key = randomBytes(32);
  const cipher = createCipheriv(cipherName, key, encodeCounter(0));
  // The system provides only the pages that are written.
  const memory = Buffer.allocUnsafeSlow(memoryBytesMax);
  let bytes = 0;
  let overflowFile: FileHandle | null = null;
  return {
    size: () => bytes,
    async append(chunk: Uint8Array): Promise<void> {
      const head = chunk.subarray(0, Math.max(0, memory.length - bytes));
      if (head.length > 0) memory.set(head, bytes);
      if (head.length < chunk.length) {
        overflowFile ??= await openUnnamed().catch(failToCopy);
        await overflowFile.appendFile(cipher.update(chunk.subarray(head.length))).catch(failToCopy);
      }
      bytes += chunk.length;
    },
    readAt(position: number, length: number): Buffer {
      const head = memory.subarray(position, Math.min(position + length, bytes));
      if (overflowFile === null || head.length === length) return head;
      const start = Math.max(0, position - memory.length);
      const skipped = start % cipherBlockBytes;
      const encrypted = readRange(overflowFile, start - skipped, skipped + length - head.length);
      const decipher = createDecipheriv(cipherName, key, encodeCounter(start - skipped));
      const tail = decipher.update(encrypted).subarray(skipped);
      return head.length === 0 ? tail : Buffer.concat([head, tail]);
    },
    close: async () => await overflowFile?.close(),
  };
}

/** The cipher's counter at this position. It may begin at 0, because the key encrypts only one file. */
function encodeCounter(position: number): Buffer {
  const counter = Buffer.alloc(cipherBlockBytes);
  counter.writeUIntBE(position / cipherBlockBytes, cipherBlockBytes - 6, 6);
  return counter;
}

function readRange(handle: FileHandle, position: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  for (let offset = 0; offset < length;) {
    const bytesRead = readSync(handle.fd, bytes, offset, length - offset, position + offset);
    if (bytesRead === 0) return bytes.subarray(0, offset);
    offset += bytesRead;
  }
  return bytes;
}

async function openUnnamed(): Promise<FileHandle> {
  const path = join(tmpdir(), `dstack-cluster-${randomBytes(8).toString("hex")}`);
  const handle = await open(path, "wx+", 0o600);
  await rm(path);
  return handle;
}

function failToCopy(error: unknown): never {
  throw new CopyError(
    `cannot keep a copy of the input in ${tmpdir()}: ${describeError(error)}; set TMPDIR to a folder with room for it, or restore from a file`,
  );
}

async function* readChunks(handle: FileHandle): AsyncGenerator<Uint8Array> {
  for (let position = 0; ;) {
    const chunk = Buffer.allocUnsafe(chunkBytes);
    const { bytesRead } = await handle.read(chunk, 0, chunkBytes, position);
    if (bytesRead === 0) return;
    position += bytesRead;
    yield chunk.subarray(0, bytesRead);
  }
}
