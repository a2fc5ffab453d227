/** Reads a job's files from `output/`. The program that wrote them may be hostile. */
import { constants } from "node:fs";
import { open, readdir } from "node:fs/promises";
import { join } from "node:path";

export const outputMax = { files: 256, bytes: 64 * 1_048_576 } as const;

// Follows no link, and waits for no pipe.
const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;

/**
 * Returns plain files only, in the order of their names. Call this once the job has ended.
 *
 * @throws Error if they are more than a job may hand in
 */
export async function outputOf(folder: string): Promise<readonly Uint8Array[]> {
  const entries = await readdir(folder, { withFileTypes: true });
  const names = entries.filter((each) => each.isFile()).map(({ name }) => name);
  if (names.length > outputMax.files) {
    throw new Error(`output/ has ${names.length} files: expected at most ${outputMax.files}`);
  }
  const contents: Uint8Array[] = [];
  let bytesLeft = outputMax.bytes;
  for (const name of names.sort()) {
    const bytes = await plainFile(join(folder, name), bytesLeft);
    bytesLeft -= bytes.length;
    contents.push(bytes);
  }
  return contents;
}

async function plainFile(path: string, bytesMax: number): Promise<Uint8Array> {
  const file = await open(path, flags);
  try {
    const stats = await file.stat();
    if (!stats.isFile()) throw new Error(`${path} is no plain file`);
    if (stats.size <= bytesMax) return await file.readFile();
    throw new Error(`output/ is too large: expected at most ${outputMax.bytes} bytes in all`);
  } finally {
    await file.close();
  }
}
