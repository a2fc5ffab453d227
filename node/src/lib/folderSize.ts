/** Lists and measures the files of a folder that may not exist yet, and whose files come and go. */
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";

export async function listFiles(folder: string): Promise<readonly string[]> {
  const entries = await readdir(folder, { withFileTypes: true }).catch(ignoreMissing);
  return (entries ?? []).filter((entry) => entry.isFile()).map(({ name }) => name);
}

/** In bytes. It reads one file at a time, to leave the I/O threads to the log. */
export async function measureFolder(folder: string): Promise<number> {
  let bytes = 0;
  for (const name of await listFiles(folder))
    bytes += (await stat(join(folder, name)).catch(ignoreMissing))?.size ?? 0;
  return bytes;
}

function ignoreMissing(error: NodeJS.ErrnoException): null {
  if (error.code === "ENOENT") return null;
  throw error;
}
