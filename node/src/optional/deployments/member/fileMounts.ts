/** Writes a deployment's files to this member's disk, from where they are mounted read-only into a replica. */
import { chmod, rm, writeFile } from "node:fs/promises";
import { dirname, join, posix } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { makeFolder, makePrivateFolder } from "../../../lib/folder.ts";
import { type FileEntry, isBelow, unpackedBytesMax } from "../files.ts";
import type { Deployment } from "../tables.ts";
import type { FileMount } from "./containerConfig.ts";

type NamedSpec = Pick<Deployment, "name" | "spec">;
export type OpenSecret = (
  deployment: NamedSpec,
  file: Extract<FileEntry, { kind: "secret" }>,
) => Promise<Buffer>;

const toFilesFolder = (socketFolder: string) => `${socketFolder}.files`;

/** @param socketFolder the folder of the replica's workload socket */
export function removeFiles(socketFolder: string): Promise<void> {
  return rm(toFilesFolder(socketFolder), { recursive: true, force: true });
}

/**
 * The files belong to the node's user, and the container's user depends on the image. So all users may read them, and a
 * private parent folder keeps out the other users of this machine.
 *
 * @param imageVolumes the folders that the image declares as volumes
 * @throws Error if a file cannot be decrypted or decompressed, or if the files are too large
 */
export async function writeFiles(
  socketFolder: string,
  deployment: NamedSpec,
  imageVolumes: readonly string[],
  openSecret: OpenSecret,
): Promise<readonly FileMount[]> {
  const { files = [], writable, executable = [], volumes = [] } = deployment.spec;
  if (files.length === 0) return [];
  const root = toFilesFolder(socketFolder);
  await removeFiles(socketFolder);
  await makePrivateFolder(root);
  let bytesLeft = unpackedBytesMax;
  for (const file of files) {
    const path = join(root, file.path);
    await makeReadableFolder(file.kind === "folder" ? path : dirname(path));
    if (file.kind === "folder") continue;
    const content =
      file.kind === "secret" ? await openSecret(deployment, file) : decode(file, bytesLeft);
    bytesLeft -= content.length;
    await writeFile(path, content);
    await chmod(path, file.executable ? 0o555 : 0o444);
  }
  const folders = files.filter(({ kind }) => kind === "folder").map(({ path }) => path);
  const writablePaths = [...writable, ...executable, ...volumes.map(({ path }) => path)]
    .concat(imageVolumes)
    .map((path) => posix.resolve("/", path));
  // An engine cannot create a mount point inside a read-only folder.
  for (const path of writablePaths) {
    if (!folders.some((folder) => isBelow(path, folder))) continue;
    await makeReadableFolder(join(root, path));
    // Older versions of runc give a tmpfs the mode of its mount point.
    await chmod(join(root, path), 0o1777);
  }
  // An entry needs no mount of its own if the innermost mount around it is one of the folders.
  const needsMount = ({ path }: FileEntry) => {
    const [innermost = ""] = [...folders, ...writablePaths]
      .filter((outer) => isBelow(path, outer))
      .sort((a, b) => b.length - a.length);
    return !folders.includes(innermost) || writablePaths.includes(path);
  };
  return files.filter(needsMount).map(({ path }) => ({ source: join(root, path), path }));
}

async function makeReadableFolder(path: string): Promise<void> {
  for (const created of await makeFolder(path)) await chmod(created, 0o755);
}

function decode(
  { path, content, encoding }: Extract<FileEntry, { kind: "file" }>,
  bytesMax: number,
): Buffer {
  if (encoding === undefined) return Buffer.from(content);
  const bytes = Buffer.from(content, "base64");
  if (encoding === "base64") return bytes;
  try {
    return brotliDecompressSync(bytes, { maxOutputLength: Math.max(1, bytesMax) });
  } catch (error) {
    const expected = `expected Brotli data, and at most ${unpackedBytesMax} bytes in all files once they are decompressed`;
    throw new Error(`${path}: ${expected}`, { cause: error });
  }
}
