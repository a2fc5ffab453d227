/**
 * Opens an input so that it can be read several times, because a restore checks the whole input before it writes any
 * key.
 *
 * A pipe can be read only once, so it is copied. Piped data has often just been decrypted, and must not reach a disk in
 * plaintext. So the temporary file is unlinked, and is encrypted with a key that only this process has.
 */
import { createCipheriv, createDecipheriv, randomBytes } from "node:crypto";
import { readSync } from "node:fs";
import { type FileHandle, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describeError } from "../../lib/failure.ts";

export type Input = {
  /** Reads from the start. */
  read(): AsyncIterable<Uint8Array>;
  /** Returns fewer bytes only at the end. It blocks, because there may be millions of small reads. */
  readonly readAt?: ((position: number, length: number) => Buffer) | undefined;
  close(): Promise<void>;
};
export type SeekableInput = Input & { readonly readAt: NonNullable<Input["readAt"]> };

const chunkBytes = 1_048_576;
const cipherName = "aes-256-ctr";
const cipherBlockBytes = 16;

/** @param file `-` is the standard input */
export async function openInput(file: string): Promise<SeekableInput> {
  if (file === "-") return await copyStream(process.stdin);
  const handle = await open(file);
  if (!(await handle.stat()).isFile()) return await copyStream(handle.createReadStream());
  return {
    read: () => readChunks(handle),
    readAt: (position, length) => readRange(handle, position, length),
    close: () => handle.close(),
  };
}

/** @param memoryBytesMax only what exceeds this goes to a temporary file */
export async function copyStream(
  stream: AsyncIterable<Uint8Array>,
  memoryBytesMax = 64 * 1_048_576,
): Promise<SeekableInput> {
  const key = randomBytes(32);
  const cipher = createCipheriv(cipherName, key, encodeCounter(0));
  const memoryChunks: Uint8Array[] = [];
  let bytes = 0;
  let overflowFile: FileHandle | null = null;
  try {
    for await (const chunk of stream) {
      bytes += chunk.length;
      if (bytes <= memoryBytesMax) memoryChunks.push(chunk);
      else {
        overflowFile ??= await openUnnamed().catch(failToCopy);
        await overflowFile.appendFile(cipher.update(chunk)).catch(failToCopy);
      }
    }
  } catch (error) {
    await overflowFile?.close();
    throw error;
  }
  const memory = Buffer.concat(memoryChunks.splice(0));
  return {
    readAt(position, length) {
      const head = memory.subarray(position, position + length);
      if (overflowFile === null || head.length === length) return head;
      const start = Math.max(0, position - memory.length);
      const skipped = start % cipherBlockBytes;
      const encrypted = readRange(overflowFile, start - skipped, skipped + length - head.length);
      const decipher = createDecipheriv(cipherName, key, encodeCounter(start - skipped));
      return Buffer.concat([head, decipher.update(encrypted).subarray(skipped)]);
    },
    async *read() {
      for (let offset = 0; offset < memory.length; offset += chunkBytes)
        yield memory.subarray(offset, offset + chunkBytes);
      if (overflowFile === null) return;
      const decipher = createDecipheriv(cipherName, key, encodeCounter(0));
      for await (const chunk of readChunks(overflowFile)) yield decipher.update(chunk);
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
  for (let offset = 0; offset < length; ) {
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
  throw new Error(
    `cannot keep a copy of the input in ${tmpdir()}: ${describeError(error)}; set TMPDIR to a folder with room for it, or restore from a file`,
  );
}

async function* readChunks(handle: FileHandle): AsyncGenerator<Uint8Array> {
  for (let position = 0; ; ) {
    const chunk = Buffer.allocUnsafe(chunkBytes);
    const { bytesRead } = await handle.read(chunk, 0, chunkBytes, position);
    if (bytesRead === 0) return;
    position += bytesRead;
    yield chunk.subarray(0, bytesRead);
  }
}
