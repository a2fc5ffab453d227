/**
 * Writes a whole file so that a reader, a crash or a power cut finds either the old content or the new one. Only the
 * journal and the store, which write into open files, have their own way: storage/disk.ts.
 */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { link, open, rename, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";

type Chunk = string | Uint8Array;

export type WriteDurablyOptions = {
  /** The permissions before the umask; 0o666 if not given. */
  readonly mode?: number;
  /** Fails with EEXIST instead of replacing a file. */
  readonly mustBeNew?: boolean;
  /**
   * The file's path until it is complete; a random one if not given. A file with one writer at a time can use a fixed
   * path, so that crashes leave at most one partial file.
   */
  readonly partialPath?: string;
  /** The result of `makeFolder`. The names of these folders become durable too. */
  readonly createdFolders?: readonly string[];
};

/**
 * Resolves once the content and the name are on the disk. A failure leaves no partial file.
 * @throws the system's error; whatever `content` throws
 */
export async function writeDurably(
  path: string,
  content: Chunk | Iterable<Chunk> | AsyncIterable<Chunk>,
  options: WriteDurablyOptions = {},
): Promise<void> {
  const {
    mode,
    mustBeNew = false,
    partialPath = choosePartialPath(path),
    createdFolders = [],
  } = options;
  try {
    const file = await open(partialPath, "w", mode);
    await writeFile(file, content)
      .then(() => file.sync())
      .finally(() => file.close());
    await (mustBeNew ? renameToNew(partialPath, path) : rename(partialPath, path));
  } catch (error) {
    await rm(partialPath, { force: true }).catch(() => undefined);
    throw nameTarget(error, partialPath, path);
  }
  for (const entry of [path, ...createdFolders]) await syncFolder(dirname(entry));
}

/** The name is random, because containers that share a folder may all have the same process id. */
export function choosePartialPath(path: string): string {
  return join(dirname(path), `.${randomBytes(6).toString("hex")}.partial`);
}

/** Windows, some network file systems and folders that may not be listed offer no way to sync a folder. */
const unsupportedCodes = ["EACCES", "EINVAL", "EISDIR", "ENOTSUP", "EPERM"];

/** Makes the names in a folder durable, where the system can. */
export async function syncFolder(path: string): Promise<void> {
  try {
    const folder = await open(path, "r");
    await folder.sync().finally(() => folder.close());
  } catch (error) {
    if (!unsupportedCodes.includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
}

/** Unlike a rename, a hard link replaces nothing. */
async function renameToNew(from: string, to: string): Promise<void> {
  try {
    await link(from, to);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST" || existsSync(to)) throw error;
    // Some file systems, such as FAT on a USB stick, have no hard links.
    return await rename(from, to);
  }
  await rm(from);
}

/** The user knows only the final path. */
function nameTarget(error: unknown, partialPath: string, path: string): unknown {
  if (!(error instanceof Error) || !("path" in error) || error.path !== partialPath) return error;
  return Object.assign(error, { path, message: error.message.replace(partialPath, () => path) });
}
