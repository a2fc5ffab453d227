/**
 * Appends values to the current file, in blocks that are written in the background. No request waits for a block,
 * because the journal also holds its values until the next snapshot.
 */
import { join } from "node:path";
import type { Disk, DiskFile } from "../disk.ts";
import { StorageError } from "../faults.ts";
import type { WriteRetrier } from "../writeRetrier.ts";
import type { OpenValueFile } from "./valueReader.ts";

export type ValueAppender = {
  /** Reserves room at the end of the current file. The caller fills `bytes` at once. */
  append(length: number): Appended;
  /** The buffered bytes at an offset that is not written to the disk yet; null if they are written. */
  findUnwritten(file: OpenValueFile, offset: number, length: number): Buffer | null;
  isWritten(file: OpenValueFile): boolean;
  /** Later values go into a new file. */
  endFile(): void;
  /** Resolves to true once everything appended so far is durable, or to false if the node stops first. */
  flush(): Promise<boolean>;
  /** Backpressure: returns a promise to wait for if too much data is unwritten, and otherwise null. */
  drained(): Promise<void> | null;
  /** Waits for the blocks that are being written. The open block is dropped. */
  close(): Promise<void>;
};

type Appended = { readonly file: OpenValueFile; readonly offset: number; readonly bytes: Buffer };

export type ValueAppenderOptions = {
  readonly directory: string;
  readonly disk: Disk;
  readonly retrier: Pick<WriteRetrier, "retry">;
  readonly createFile: () => OpenValueFile;
};

type Block = Appended & { length: number };

const fileBytesMax = 67_108_864;
const blockBytes = 1_048_576;
/** While more than this is unwritten, the journal delays further entries. */
const unwrittenBytesMax = 16_777_216;
const spareBlocksMax = 2;

export function createValueAppender(options: ValueAppenderOptions): ValueAppender {
  const writer = createBlockWriter(options);
  /** The unwritten blocks, oldest first. Only the last block may be open. */
  const blocks: Block[] = [];
  const spareBuffers: Buffer[] = [];
  let currentFile: OpenValueFile | null = null;
  let open: Block | null = null;
  let unwrittenBytes = 0;
  /** Settles when the last closed block is written. */
  let lastWrite = Promise.resolve(true);

  function closeBlock(): void {
    const block = open;
    if (block === null) return;
    open = null;
    unwrittenBytes += block.length;
    lastWrite = lastWrite.then(async (previousSucceeded) => {
      if (!previousSucceeded || !(await writer.write(block))) return false;
      blocks.shift();
      unwrittenBytes -= block.length;
      if (block.bytes.length === blockBytes && spareBuffers.length < spareBlocksMax) {
        spareBuffers.push(block.bytes);
      }
      return true;
    });
  }

  function openBlock(length: number): Block {
    closeBlock();
    if (currentFile === null || currentFile.bytes >= fileBytesMax)
      currentFile = options.createFile();
    const reused = length <= blockBytes ? spareBuffers.pop() : undefined;
    const bytes = reused ?? Buffer.allocUnsafeSlow(Math.max(length, blockBytes));
    open = { file: currentFile, offset: currentFile.bytes, bytes, length: 0 };
    blocks.push(open);
    return open;
  }

  return {
    append(length) {
      const block =
        open !== null && open.length + length <= open.bytes.length ? open : openBlock(length);
      const start = block.length;
      block.length += length;
      block.file.bytes += length;
      const bytes = block.bytes.subarray(start, start + length);
      return { file: block.file, offset: block.offset + start, bytes };
    },
    findUnwritten(file, offset, length) {
      const block = blocks.findLast(
        (candidate) => candidate.file === file && candidate.offset <= offset,
      );
      if (block === undefined) return null;
      return block.bytes.subarray(offset - block.offset, offset - block.offset + length);
    },
    isWritten: (file) => blocks.every((candidate) => candidate.file !== file),
    endFile() {
      closeBlock();
      currentFile = null;
    },
    flush() {
      closeBlock();
      return lastWrite;
    },
    drained: () => (unwrittenBytes > unwrittenBytesMax ? lastWrite.then(() => undefined) : null),
    async close() {
      lastWrite = lastWrite.then(() => false);
      await lastWrite;
      await writer.close();
    },
  };
}

function createBlockWriter({ directory, disk, retrier }: ValueAppenderOptions) {
  let opened: DiskFile | null = null;

  async function close(): Promise<void> {
    const file = opened;
    opened = null;
    await file?.close().catch(() => undefined);
  }

  async function attempt({ file, offset, bytes, length }: Block): Promise<void> {
    const path = join(directory, file.name);
    if (opened?.path !== path) await close();
    opened ??= await disk.open(path, "keep");
    await opened.write(bytes.subarray(0, length), offset);
  }

  return {
    /**
     * Retries the write until it succeeds.
     * @returns false if the node stops first
     */
    write: (block: Block) =>
      retrier
        .retry(() => attempt(block))
        .then(
          () => true,
          (error: unknown) => {
            if (error instanceof StorageError) return false;
            throw error;
          },
        ),
    close,
  };
}
