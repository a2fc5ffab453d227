/**
 * One member's files on disk, by CID. Callers must verify what they read, because the host may have changed the files.
 */
import { open, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { writeDurably } from "../../lib/durableFile.ts";
import { makeFolder } from "../../lib/folder.ts";
import { cid as cidSchema } from "./cid.ts";
import { partBytes } from "./parts.ts";

/** Every function throws an Error if the store itself is not available. */
export type FileStore = {
  has(cid: string): Promise<boolean>;
  /** Returns up to `partBytes` bytes starting at the offset, unverified; null if this member does not have the file. */
  readPart(cid: string, offset: number): Promise<Uint8Array | null>;
  write(cid: string, parts: readonly Uint8Array[]): Promise<void>;
  delete(cid: string): Promise<void>;
};

export function createDiskFileStore(folder: string): FileStore {
  /** @throws Error if the name is not a CID, wherever it came from */
  const filePath = (cid: string) => join(folder, cidSchema.parse(cid));
  const nullIfMissing = <Value>(reading: Promise<Value>): Promise<Value | null> =>
    reading.catch((error: NodeJS.ErrnoException) => {
      if (error.code === "ENOENT") return null;
      throw error;
    });
  return {
    has: async (cid) => (await nullIfMissing(stat(filePath(cid)))) !== null,
    async readPart(cid, offset) {
      await using file = await nullIfMissing(open(filePath(cid)));
      if (file === null) return null;
      // Allocate without zeroing, because zeroing on the main thread would take longer than the read itself takes on
      // an I/O thread.
      const part = Buffer.allocUnsafeSlow(partBytes);
      const { buffer, bytesRead } = await file.read(part, 0, partBytes, offset);
      return buffer.subarray(0, bytesRead);
    },
    async write(cid, parts) {
      await writeDurably(filePath(cid), parts, { createdFolders: await makeFolder(folder) });
    },
    delete: async (cid) => rm(filePath(cid), { force: true }),
  };
}
