/**
 * Preloaded into a node (`node --import`) to make its disk slow or full, as specified in a file. It needs no
 * privileges. It affects only positional writes, which only the journal and the store make, so the node's log output is
 * not affected.
 *
 * The environment variable CHAOS_DISK is the path of that file, which holds a `DiskCondition` as JSON.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

export type DiskCondition = {
  /** How long each write takes. */
  readonly delayMs: number;
  /** Each write fails with ENOSPC, even one into an existing file, as on a full copy-on-write file system. */
  readonly isFull: boolean;
};

const pollMs = 50;
const healthy: DiskCondition = { delayMs: 0, isFull: false };
const { CHAOS_DISK: path } = process.env;
const { write, writeSync } = fs;
let condition = healthy;

function poll(file: string): void {
  condition = fs.existsSync(file) ? JSON.parse(fs.readFileSync(file, "utf8")) : healthy;
}

/** @param args the arguments of `fs.write`: descriptor, buffer, offset, length, position */
function conditionFor(args: readonly unknown[]): DiskCondition {
  return typeof args[4] === "number" ? condition : healthy;
}

function noSpace(): Error {
  const error = new Error("ENOSPC: no space left on device, write");
  return Object.assign(error, { errno: -28, code: "ENOSPC", syscall: "write" });
}

function faultyWriteSync(...args: readonly unknown[]): number {
  const { delayMs, isFull } = conditionFor(args);
  if (delayMs > 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, delayMs);
  if (isFull) throw noSpace();
  return Reflect.apply(writeSync, fs, args);
}

function faultyWrite(...args: readonly unknown[]): void {
  const { delayMs, isFull } = conditionFor(args);
  const callback = args.at(-1) as (error: Error) => void;
  if (isFull) setTimeout(() => callback(noSpace()), delayMs);
  else if (delayMs > 0) setTimeout(() => Reflect.apply(write, fs, args), delayMs);
  else Reflect.apply(write, fs, args);
}

if (path !== undefined) {
  poll(path);
  setInterval(poll, pollMs, path).unref();
  // Inheriting from the original function keeps the properties that `util.promisify` reads.
  Object.assign(fs, {
    write: Object.setPrototypeOf(faultyWrite, write),
    writeSync: faultyWriteSync,
  });
  syncBuiltinESMExports();
}
