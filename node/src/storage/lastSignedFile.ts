/** Keeps the last signed checkpoint in the data directory: see runtime/backup/lastSigned.ts. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { writeDurably } from "../lib/durableFile.ts";
import type { LastSignedFile } from "../runtime/backup/lastSigned.ts";

export function openLastSignedFile(directory: string): LastSignedFile {
  const path = join(directory, "last-signed");
  return {
    read() {
      try {
        return readFileSync(path);
      } catch {
        // The member can serve without it, and writes it again at the next checkpoint.
        return null;
      }
    },
    write: (bytes) => writeDurably(path, bytes, { mode: 0o600, partialPath: `${path}.new` }),
  };
}
