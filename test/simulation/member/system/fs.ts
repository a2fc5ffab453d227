/** The part of `node:fs` that the journal uses, on the current process's simulated disk. */
import { constants } from "node:fs";
import { basename } from "node:path";
import { cover } from "../coverage.ts";
import { type File, mountedDisks, systemError, type VirtualDisk } from "./disk.ts";
import { currentProcess, post, random, spend } from "./scheduler.ts";

export { constants };

/** The only directory. */
export const dataDirectory = "/data";

/** An open file, or the directory. The journal does not look into descriptors, so they need not be numbers. */
export type Descriptor = { readonly file: File | null; readonly isSynced: boolean };

type Callback<Result> = (error: unknown, result?: Result) => void;

const flagsByLetter: Readonly<Record<string, number>> = {
  w: constants.O_CREAT | constants.O_TRUNC,
  a: constants.O_CREAT,
};

export function disk(): VirtualDisk {
  const own = mountedDisks.get(currentProcess()) ?? null;
  if (own === null) throw new Error("a process without a disk uses node:fs");
  return own;
}

function findFile(path: string, syscall: string): File {
  const file = disk().files.get(path);
  if (file === undefined) throw systemError("ENOENT", syscall, path);
  return file;
}

function requireFile({ file }: Descriptor): File {
  if (file === null) throw systemError("EISDIR", "read", dataDirectory);
  return file;
}

export function openSync(path: string, openFlags: string | number): Descriptor {
  if (path === dataDirectory || path === "/") return { file: null, isSynced: false };
  const flags =
    typeof openFlags === "number" ? openFlags : (flagsByLetter[openFlags.charAt(0)] ?? 0);
  const isNew = (flags & constants.O_CREAT) !== 0 && !existsSync(path);
  const file = isNew ? disk().create(path) : findFile(path, "open");
  if ((flags & constants.O_TRUNC) !== 0 && !isNew) disk().truncate(file, 0);
  return { file, isSynced: (flags & constants.O_DSYNC) !== 0 };
}

export function closeSync(): void {}

export function existsSync(path: string): boolean {
  return path === dataDirectory || disk().files.has(path);
}

export function fstatSync(descriptor: Descriptor): Pick<File, "size" | "ino"> {
  const { size, ino } = requireFile(descriptor);
  return { size, ino };
}

export function statSync(path: string): Pick<File, "size" | "ino"> | undefined {
  return disk().files.get(path);
}

export function readdirSync(): string[] {
  return [...disk().files.keys()].map((path) => basename(path)).sort();
}

export function readFileSync(path: string, encoding?: BufferEncoding): Buffer | string {
  const { bytes, size } = findFile(path, "open");
  const copy = Buffer.from(bytes.subarray(0, size));
  return encoding === undefined ? copy : copy.toString(encoding);
}

export function readSync(
  descriptor: Descriptor,
  target: Uint8Array,
  offset = 0,
  length = target.length,
  position = 0,
): number {
  const file = requireFile(descriptor);
  const { bytes, size } = file;
  spend(disk().beginRead(file));
  return position >= size
    ? 0
    : bytes.copy(target, offset, position, Math.min(size, position + length));
}

export function writeSync(
  descriptor: Descriptor,
  bytes: Uint8Array,
  offset = 0,
  length = bytes.length,
  position = 0,
): number {
  const taken = disk().write(
    requireFile(descriptor),
    bytes.subarray(offset, offset + length),
    position,
  );
  if (descriptor.isSynced) fsyncSync(descriptor);
  return taken;
}

export function writeFileSync(
  target: string | Descriptor,
  content: string | Uint8Array,
  { flush = false }: { readonly flush?: boolean } = {},
): void {
  const descriptor = typeof target === "string" ? openSync(target, "w") : target;
  const bytes = Buffer.from(content);
  if (writeSync(descriptor, bytes) < bytes.length) throw systemError("ENOSPC", "write");
  if (flush) fsyncSync(descriptor);
}

export function copyFileSync(from: string, to: string): void {
  writeFileSync(to, readFileSync(from));
}

export function fsyncSync({ file }: Descriptor): void {
  spend(disk().sync(file));
}

export function truncateSync(path: string, size: number): void {
  disk().truncate(findFile(path, "open"), size);
}

export function renameSync(from: string, to: string): void {
  disk().link({ [from]: null, [to]: findFile(from, "rename") });
}

export function rmSync(path: string, { force = false }: { readonly force?: boolean } = {}): void {
  if (existsSync(path)) disk().link({ [path]: null });
  else if (!force) throw systemError("ENOENT", "unlink", path);
}

/** Runs a call as the thread pool does: a little later, and without blocking the process. */
export function inThreadPool<Result>(call: () => Result, done: Callback<Result>): void {
  const process = currentProcess();
  post(process, 0.2 * random().float(), () => {
    const { busyUntilMs } = process;
    let finish: () => void;
    try {
      const result = call();
      finish = () => done(null, result);
    } catch (error) {
      finish = () => done(error);
    }
    post(process, 0, finish);
    process.busyUntilMs = busyUntilMs;
  });
}

export function open(
  path: string,
  flags: string | number,
  _mode: number,
  done: Callback<Descriptor>,
): void {
  inThreadPool(() => openSync(path, flags), done);
}

export function close(_descriptor: Descriptor, done: Callback<void>): void {
  inThreadPool(closeSync, done);
}

export function write(...args: [Descriptor, Uint8Array, number, number, number, Callback<number>]) {
  const [descriptor, bytes, offset, length, position, done] = args;
  inThreadPool(() => writeSync(descriptor, bytes, offset, length, position), done);
}

export function read(...args: [Descriptor, Uint8Array, number, number, number, Callback<number>]) {
  const [descriptor, target, offset, length, position, done] = args;
  if (descriptor.file?.path.endsWith(".values")) cover("cold read");
  inThreadPool(() => readSync(descriptor, target, offset, length, position), done);
}

export function ftruncate(descriptor: Descriptor, size: number, done: Callback<void>): void {
  inThreadPool(() => disk().truncate(requireFile(descriptor), size), done);
}

export function rename(from: string, to: string, done: Callback<void>): void {
  inThreadPool(() => renameSync(from, to), done);
}

export function unlink(path: string, done: Callback<void>): void {
  inThreadPool(() => rmSync(path), done);
}
