/** Reads the file into which `start` writes a node's output. That works for a node that is down, too. */
import { open } from "node:fs/promises";

const readBytesMax = 8 * 1_024 * 1_024;

/** Each call returns the whole lines that were added since the last one, or as many of the last ones as fit the limit. */
export function createLocalLogReader(path: string): () => Promise<readonly string[]> {
  let offset = 0;
  return async () => {
    await using file = await open(path);
    const { size } = await file.stat();
    if (size < offset) offset = 0;
    const start = Math.max(offset, size - readBytesMax);
    const { buffer } = await file.read({ buffer: Buffer.alloc(size - start), position: start });
    const first = start === offset ? 0 : buffer.indexOf("\n") + 1;
    const end = buffer.lastIndexOf("\n") + 1;
    offset = start + end;
    return buffer.toString("utf8", first, end).split("\n").slice(0, -1);
  };
}
