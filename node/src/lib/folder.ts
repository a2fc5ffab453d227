/** Creates folders at paths that a user has chosen. */
import { chmod, mkdir } from "node:fs/promises";
import { dirname, resolve } from "node:path";

/**
 * For callers that sync each new folder, or set its mode: `mkdir` with `recursive` names only the outermost one.
 *
 * @returns the created folders, outermost first
 * @throws the system's error for the folder that could not be created
 */
export async function makeFolder(path: string): Promise<readonly string[]> {
  const created: string[] = [];
  const outermost = await mkdir(resolve(path), { recursive: true });
  if (outermost === undefined) return created;
  for (let folder = resolve(path); folder.length >= outermost.length; folder = dirname(folder))
    created.unshift(folder);
  return created;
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
