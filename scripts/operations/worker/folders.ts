/** A job's files on this machine. The job may have made its output hard to remove. */
import { execFile } from "node:child_process";
import { existsSync, lstatSync, readFileSync, writeFileSync } from "node:fs";
import { chmod, mkdir, mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { promisify } from "node:util";
import { UsageError } from "../../lib/command.ts";
import {
  identifyProcess,
  isRunning,
  type ProcessIdentity,
  signalVerified,
} from "../../lib/identity.ts";
import type { Market } from "./market.ts";
import type { Task } from "./program.ts";

const run = promisify(execFile);

// On Linux, files that a container writes here count towards its memory limit, even files without a name.
const memory = existsSync("/dev/shm") ? "/dev/shm" : tmpdir();

export type Folders = Pick<Task, "folder" | "output"> & { remove(): Promise<void> };

/** Names one worker of one cluster: others on this machine are left alone. */
export function workerId({ address, contract }: Pick<Market, "address" | "contract">): string {
  return `${address}-${contract}`;
}

const folderPrefix = (owner: string): string => `dstack-cluster-work-${owner}-`;

export async function openFolders(owner: string): Promise<Folders> {
  const folder = await mkdtemp(join(tmpdir(), folderPrefix(owner)));
  await mkdir(join(folder, "inputs"));
  const outputParent = memory === tmpdir() ? folder : join(memory, basename(folder));
  if (outputParent !== folder) await mkdir(outputParent, { mode: 0o700 });
  const output = join(outputParent, "output");
  await mkdir(output);
  // The job may run as any user; the folder around this one is closed to all but the worker's.
  await chmod(output, 0o777);
  return { folder, output, remove: () => removeAll([folder, outputParent]) };
}

const processFile = "process.json";

/** Anyone may put a file under these names, and so have this user's processes killed. */
const isOwn = (path: string): boolean => lstatSync(path).uid === (process.getuid?.() ?? 0);

/** Notes the process for the next run of this worker: a suspended process can't see that its worker is gone. */
export function recordProcess({ folder }: Pick<Task, "folder">, pid: number | undefined): void {
  const identity = pid === undefined ? null : identifyProcess(pid);
  if (identity !== null) writeFileSync(join(folder, processFile), JSON.stringify(identity));
}

/** Removes the remains of this worker's earlier run: files, and modules that run or are suspended. */
export async function removeLeftFolders(owner: string): Promise<void> {
  for (const root of new Set([tmpdir(), memory])) {
    const named = (await readdir(root)).filter((name) => name.startsWith(folderPrefix(owner)));
    const left = named.filter((name) => isOwn(join(root, name)));
    for (const name of left) {
      const text = await readFile(join(root, name, processFile), "utf8").catch(() => null);
      if (text !== null) signalVerified(JSON.parse(text) as ProcessIdentity, "SIGKILL");
    }
    await removeAll(left.map((name) => join(root, name)));
  }
}

/**
 * Two workers with one key would take each other's jobs for remains of an earlier run.
 *
 * @throws UsageError while another process of this machine works for the same owner
 */
export function requireSingleWorker(owner: string): void {
  const file = join(tmpdir(), `dstack-cluster-work-${owner}.json`);
  if (existsSync(file) && !isOwn(file)) {
    throw new UsageError(`${file} is another user's: expected it to be removed`);
  }
  const other = existsSync(file)
    ? (JSON.parse(readFileSync(file, "utf8")) as ProcessIdentity)
    : null;
  if (other !== null && other.pid !== process.pid && isRunning(other)) {
    throw new UsageError(`process ${other.pid} is at work with this key: expected another --key`);
  }
  writeFileSync(file, JSON.stringify(identifyProcess(process.pid)), { mode: 0o600 });
}

async function removeAll(folders: readonly string[]): Promise<void> {
  if (folders.length === 0) return;
  // Nothing can be removed from a folder that its owner may not read.
  await run("chmod", ["-R", "u+rwX", ...folders]).catch(() => undefined);
  for (const folder of folders) await rm(folder, { recursive: true, force: true });
}
