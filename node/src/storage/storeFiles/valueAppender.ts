/**
 * Appends values to the current file, in blocks that are written in the background. Nobody waits for a block: until
 * the next snapshot, the journal has its values too.
 */
import { join } from "node:path";
import type { Disk, DiskFile } from "../disk.ts";
import { StorageError } from "../faults.ts";
import type { WriteRetrier } from "../writeRetrier.ts";
import type { OpenValueFile } from "./valueReader.ts";

export type ValueAppender = {
  /** Reserves room at the end of the current file. The caller fills `bytes` at once. */
  append(length: number): Appended;
  /** The bytes at an offset that is not written yet; null if it is written. */
  findUnwritten(file: OpenValueFile, offset: number, length: number): Buffer | null;
  isWritten(file: OpenValueFile): boolean;
  /** Later values go into a new file. */
  endFile(): void;
  /** Resolves with true once everything appended so far is durable; with false if the node stops before. */
  flush(): Promise<boolean>;
  /** A promise while too much waits for the disk; otherwise null. */
  drained(): Promise<void> | null;
  /** Waits for the blocks that are being written. The open block is dropped. */
  close(): Promise<void>;
};

type Appended = { readonly file: OpenValueFile; readonly offset: number; readonly bytes: Buffer };

export type ValueAppenderOptions = {
  readonly directory: string;
  readonly disk: Disk;
  readonly persistence: Pick<WriteRetrier, "retry">;
  readonly createFile: () => OpenValueFile;
};

type Block = Appended & { length: number };

const fileBytesMax = 67_108_864;
const blockBytes = 1_048_576;
/** Beyond this, the journal waits with further entries. */
const unwrittenBytesMax = 16_777_216;
const spareBlocksMax = 2;

export function createValueAppender(options: ValueAppenderOptions): ValueAppender {
  const writer = createBlockWriter(options);
  /** The oldest comes first. Only the last one may be open. */
  const blocks: Block[] = [];
  const spare: Buffer[] = [];
  let current: OpenValueFile | null = null;
  let open: Block | null = null;
  let unwrittenBytes = 0;
  /** Settles when the last closed block is written. */
  let written = Promise.resolve(true);

  function closeBlock(): void {
    const block = open;
    if (block === null) return;
    open = null;
    unwrittenBytes += block.length;
    written = written.then(async (isWhole) => {
      if (!isWhole || !(await writer.write(block))) return false;
      blocks.shift();
      unwrittenBytes -= block.length;
      if (block.bytes.length === blockBytes && spare.length < spareBlocksMax) {
        spare.push(block.bytes);
      }
      return true;
    });
  }

  function openBlock(length: number): Block {
    closeBlock();
    if (current === null || current.bytes >= fileBytesMax) current = options.createFile();
    const reused = length <= blockBytes ? spare.pop() : undefined;
    const bytes = reused ?? Buffer.allocUnsafeSlow(Math.max(length, blockBytes));
    open = { file: current, offset: current.bytes, bytes, length: 0 };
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
      const block = blocks.findLast((each) => each.file === file && each.offset <= offset);
      if (block === undefined) return null;
      return block.bytes.subarray(offset - block.offset, offset - block.offset + length);
    },
    isWritten: (file) => blocks.every((each) => each.file !== file),
    endFile() {
      closeBlock();
      current = null;
    },
    flush() {
      closeBlock();
      return written;
    },
    drained: () => (unwrittenBytes > unwrittenBytesMax ? written.then(() => undefined) : null),
    async close() {
      written = written.then(() => false);
      await written;
      await writer.close();
    },
  };
}

function createBlockWriter({ directory, disk, persistence }: ValueAppenderOptions) {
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
    /** Repeats the write until it succeeds. @returns false if the node stops before */
    write: (block: Block) =>
      persistence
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
