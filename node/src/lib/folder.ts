/** Creates folders at paths that a user has chosen. */
import type { Stats } from "node:fs";
import { chmod, mkdir, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";

/**
 * For callers that sync each new folder, or set its mode: `mkdir` with `recursive` names only the outermost one.
 *
 * @returns the created folders, outermost first
 * @throws the system's error for the folder that could not be created
 */
export async function makeFolder(path: string): Promise<readonly string[]> {
  const folder = resolve(path);
  const parent = dirname(folder);
  const createdParents = (await statOrNull(parent)) === null ? await makeFolder(parent) : [];
  try {
    await mkdir(folder);
  } catch (error) {
    // It already existed, or another process created it first.
    if ((await statOrNull(folder))?.isDirectory() === true) return createdParents;
    throw error;
  }
  return [...createdParents, folder];
}

/**
 * Like `makeFolder`, but only this user has access: for folders with stored values or secrets. An existing folder is
 * restricted too, which protects all its contents. A folder that belongs to another user, such as a mounted volume, is
 * left unchanged.
 */
export async function makePrivateFolder(path: string): Promise<readonly string[]> {
  const created = await makeFolder(path);
  await chmod(path, 0o700).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "EPERM") throw error;
  });
  return created;
}

function statOrNull(path: string): Promise<Stats | null> {
  return stat(path).catch(() => null);
}
