/** Recognises the files that `restore` and `store restore` read. */
import { magicPrefix } from "../../node/src/runtime/backup/format.ts";
import type { Input } from "./input.ts";

export type FormatName = "backup" | "etcdSnapshot" | "clusterSnapshot" | "age";

const startBytes = 512;

/** @returns the first bytes, with one character per byte */
export async function readStart(input: Input): Promise<string> {
  let start = "";
  for await (const chunk of input.read()) {
    start += Buffer.from(chunk.subarray(0, startBytes)).toString("latin1");
    if (start.length >= startBytes) break;
  }
  return start;
}

/** @returns null if `restore` does not read such a file */
export function recogniseFormat(start: string): FormatName | null {
  if (start.startsWith(magicPrefix)) return "backup";
  // The magic number of bbolt follows the header of the first page.
  if (start.startsWith("\xed\xda\x0c\xed", 16)) return "etcdSnapshot";
  // The layout's version, and the high byte of the internal keys' revision.
  if (start.startsWith("\x02") && start.startsWith("\0", 7)) return "clusterSnapshot";
  return start.startsWith("age-encryption.org/") ? "age" : null;
}
