/** Reads the files and folders of this machine that travel with a deployment. */
import { isUtf8 } from "node:buffer";
import { hash } from "node:crypto";
import { lstatSync, readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { basename, join, posix, sep } from "node:path";
import { brotliCompressSync } from "node:zlib";
import {
  type FileEntry,
  filesMax,
  unpackedBytesMax,
} from "../../../../node/src/optional/deployments/files.ts";

/** `secret` is the content to seal, in Base64, if the entry is a secret. */
export type TravellingFile = { readonly entry: FileEntry; readonly secret?: string };

export type FileOptions = {
  readonly isSecret?: boolean;
  /** By default, a file is executable if it is so on this machine. */
  readonly isExecutable?: boolean | undefined;
};

export const tooLargeAdvice = "Copy large files into the image";
/** Smaller texts stay readable in the deployment's settings. */
const plainBytesMax = 4_096;

/**
 * @param target the path in the container
 * @throws Error with the cause and what to do, if the file or folder cannot travel
 */
export function readLocalFiles(
  source: string,
  target: string,
  options: FileOptions = {},
): readonly TravellingFile[] {
  const root = realpathSync(source);
  const files: TravellingFile[] = [];
  let bytes = 0;

  function add(localPath: string, path: string): void {
    if (lstatSync(localPath).isSymbolicLink()) requireFileInside(localPath, root);
    const stats = statSync(localPath, { bigint: true });
    bytes += stats.isFile() ? Number(stats.size) : 0;
    if (files.length >= filesMax || bytes > unpackedBytesMax) {
      const limits = `${filesMax} files and ${unpackedBytesMax / 2 ** 20} MiB`;
      throw new Error(`${source} is too large to travel: at most ${limits}. ${tooLargeAdvice}`);
    }
    if (stats.isDirectory()) {
      const names = readdirSync(localPath).sort();
      // A folder with files in it is implied by their paths.
      if (path === target || names.length === 0) files.push({ entry: { kind: "folder", path } });
      for (const name of names) add(join(localPath, name), posix.join(path, name));
      return;
    }
    if (!stats.isFile()) {
      throw new Error(`${localPath} is a socket, pipe or device of this machine. Remove the mount`);
    }
    const content = readFileSync(localPath);
    const { isExecutable = (stats.mode & 0o100n) !== 0n } = options;
    const isSecret = options.isSecret === true || looksSecret([source, localPath, path], content);
    files.push(
      isSecret
        ? toSecret(path, content, `${stats.dev} ${stats.ino} ${stats.ctimeNs}`, isExecutable)
        : toFile(path, content, isExecutable),
    );
  }

  add(root, target);
  return files;
}

/** In a container, a link never leads to this machine's other files. So it must not make them travel either. */
function requireFileInside(link: string, root: string): void {
  const isFile = statSync(link, { throwIfNoEntry: false })?.isFile() === true;
  if (isFile && realpathSync(link).startsWith(root + sep)) return;
  throw new Error(`${link} is a link, but not to a file in ${root}. Replace it with a copy`);
}

/**
 * Under Compose a mounted file stays on this machine, so people mount keys without calling them secrets.
 * @param paths the file's paths on this machine and in the container
 */
export function looksSecret(paths: readonly string[], content: Buffer): boolean {
  const isEnvFile = paths.some((path) => /\.env(\.|$)/.test(basename(path)));
  return isEnvFile || content.includes("PRIVATE KEY-----");
}

export function toFile(path: string, content: Buffer, isExecutable: boolean): TravellingFile {
  const isPlain = content.length <= plainBytesMax && isUtf8(content) && !content.includes(0);
  const encoded = isPlain
    ? { content: content.toString("utf8") }
    : ({ content: brotliCompressSync(content).toString("base64"), encoding: "brotli" } as const);
  return { entry: { kind: "file", path, ...encoded, ...(isExecutable && { executable: true }) } };
}

/**
 * Sealing gives another ciphertext each time, which would replace the replicas at every `run`. So a secret is sealed
 * again only if its fingerprint has changed. The fingerprint is public: if it were derived from the content, anyone
 * could test guesses of a password against it.
 *
 * @param version changes whenever the content may have changed
 */
export function toSecret(
  path: string,
  content: Buffer,
  version: string,
  isExecutable: boolean,
): TravellingFile {
  const secret = content.toString("base64");
  return {
    entry: {
      kind: "secret",
      path,
      // Stands in for the ciphertext, which is at least this long, until the deployment's name is known.
      sealed: "00".repeat(secret.length + 1),
      fingerprint: hash("sha256", version).slice(0, 32),
      ...(isExecutable && { executable: true }),
    },
    secret,
  };
}
