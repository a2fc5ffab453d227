/** Reads a job's files from `output/`. The program that wrote them may be hostile. */
import { constants } from "node:fs";
import { open, opendir } from "node:fs/promises";
import { join } from "node:path";
import { printable } from "../../../../node/src/runtime/lib/printable.ts";
import { outputBytesMax } from "./child.ts";

/** `entries` counts folders and links as well as files. */
export const outputMax = { files: 256, entries: 1_024, bytes: 64 * 1_048_576 } as const;

export type Output = {
  /** In the order of their paths, which are relative to the folder. */
  readonly files: readonly { readonly path: string; readonly bytes: Uint8Array }[];
  /** The number of links, pipes and the like, which are not submitted. */
  readonly leftOut: number;
};

// Do not follow symbolic links, and do not block on a pipe.
const openFlags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
/** Paths are shortened to this length, so that the list of all files fits into a job's output text. */
const pathLengthMax = 150;

/**
 * Reads the regular files, including those in subfolders. Call this once the job has ended.
 *
 * @throws Error if the files exceed the limits for a job's result
 */
export async function readOutput(folder: string): Promise<Output> {
  const { paths, leftOut } = await listPaths(folder);
  if (paths.length > outputMax.files) {
    throw new Error(`output/ has ${paths.length} files: expected at most ${outputMax.files}`);
  }
  const files = [];
  let bytesLeft = outputMax.bytes;
  for (const path of paths.sort()) {
    const bytes = await readRegularFile(join(folder, path), bytesLeft);
    bytesLeft -= bytes.length;
    files.push({ path, bytes });
  }
  return { files, leftOut };
}

/**
 * Builds the job's output text for its creator. A result is only a list of CIDs, so if there are several files, the
 * text ends with the path of each. It also says how many entries were left out.
 *
 * @param cids the files' CIDs, in the same order as the files
 */
export function appendFileList(
  printed: string,
  { files, leftOut }: Output,
  cids: readonly string[],
): string {
  const fileLines = files.map(
    ({ path }, index) => `${cids[index]}  ${printable(path).slice(-pathLengthMax)}\n`,
  );
  const lines = [
    ...(files.length > 1 ? ["The worker submitted these files from /output:\n", ...fileLines] : []),
    ...(leftOut > 0
      ? [`Skipped entries that are not regular files, such as links: ${leftOut}\n`]
      : []),
  ];
  if (lines.length === 0) return printed;
  return `${printed}\n${lines.join("")}`.slice(-outputBytesMax);
}

async function listPaths(root: string): Promise<{ paths: string[]; leftOut: number }> {
  const paths: string[] = [];
  const folders = [""];
  let leftOut = 0;
  // The list grows during the loop.
  for (const folder of folders) {
    for await (const entry of await opendir(join(root, folder))) {
      if (entry.isFile()) paths.push(join(folder, entry.name));
      else if (entry.isDirectory()) folders.push(join(folder, entry.name));
      else leftOut += 1;
      if (paths.length + folders.length - 1 + leftOut > outputMax.entries) {
        throw new Error(
          `output/ has too many entries: expected at most ${outputMax.entries}, of which ${outputMax.files} files`,
        );
      }
    }
  }
  return { paths, leftOut };
}

async function readRegularFile(path: string, bytesMax: number): Promise<Uint8Array> {
  await using file = await open(path, openFlags);
  const stats = await file.stat();
  if (!stats.isFile()) throw new Error(`${path} is not a regular file`);
  if (stats.size <= bytesMax) return await file.readFile();
  throw new Error(`output/ is too large: expected at most ${outputMax.bytes} bytes in all`);
}
