/** A job's files on this machine. The job may have made its output hard to remove. */
import { execFile } from "node:child_process";
import { existsSync, lstatSync, readFileSync, writeFileSync } from "node:fs";
import { chmod, mkdir, mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { promisify } from "node:util";
import { UsageError } from "../../../lib/command.ts";
import {
  identifyProcess,
  isRunning,
  type ProcessIdentity,
  signalVerified,
} from "../../../lib/identity.ts";
import type { Market } from "./market.ts";
import type { Task } from "./program.ts";

const run = promisify(execFile);

// On Linux, files that a container writes here count towards its memory limit, even files without a name.
const tmpfsRoot = existsSync("/dev/shm") ? "/dev/shm" : tmpdir();

export type Folders = Pick<Task, "folder" | "output"> & { remove(): Promise<void> };

/** Identifies one worker of one cluster, so that other workers on this machine are left alone. */
export function workerId({ address, contract }: Pick<Market, "address" | "contract">): string {
  return `${address}-${contract}`;
}

const folderPrefix = (owner: string): string => `dstack-cluster-work-${owner}-`;

export async function openFolders(owner: string): Promise<Folders> {
  const folder = await mkdtemp(join(tmpdir(), folderPrefix(owner)));
  await mkdir(join(folder, "inputs"));
  const outputParent = tmpfsRoot === tmpdir() ? folder : join(tmpfsRoot, basename(folder));
  if (outputParent !== folder) await mkdir(outputParent, { mode: 0o700 });
  const output = join(outputParent, "output");
  await mkdir(output);
  // The job may run as any user. The parent folder is accessible only to the worker's user.
  await chmod(output, 0o777);
  return { folder, output, remove: () => removeAll([folder, outputParent]) };
}

const processFile = "process.json";

/**
 * Ownership is checked because another user could create a file with one of these names, and so get this user's
 * processes killed.
 */
const isOwnedByThisUser = (path: string): boolean =>
  lstatSync(path).uid === (process.getuid?.() ?? 0);

/**
 * Records the process so that the next run of this worker can kill it. A suspended process cannot notice that its
 * worker has exited.
 */
export function recordProcess({ folder }: Pick<Task, "folder">, pid: number | undefined): void {
  const identity = pid === undefined ? null : identifyProcess(pid);
  if (identity !== null) writeFileSync(join(folder, processFile), JSON.stringify(identity));
}

/** Removes what an earlier run of this worker left behind: files, and running or suspended module processes. */
export async function removeLeftFolders(owner: string): Promise<void> {
  for (const root of new Set([tmpdir(), tmpfsRoot])) {
    const matchingNames = (await readdir(root)).filter((name) =>
      name.startsWith(folderPrefix(owner)),
    );
    const leftoverFolders = matchingNames.filter((name) => isOwnedByThisUser(join(root, name)));
    for (const name of leftoverFolders) {
      const text = await readFile(join(root, name, processFile), "utf8").catch(() => null);
      if (text !== null) signalVerified(JSON.parse(text) as ProcessIdentity, "SIGKILL");
    }
    await removeAll(leftoverFolders.map((name) => join(root, name)));
  }
}

/**
 * Two workers with the same key would mistake each other's jobs for leftovers of an earlier run.
 *
 * @throws UsageError while another process on this machine works for the same owner
 */
export function requireSingleWorker(owner: string): void {
  const file = join(tmpdir(), `dstack-cluster-work-${owner}.json`);
  if (existsSync(file) && !isOwnedByThisUser(file)) {
    throw new UsageError(`${file} is another user's: expected it to be removed`);
  }
  const otherWorker = existsSync(file)
    ? (JSON.parse(readFileSync(file, "utf8")) as ProcessIdentity)
    : null;
  if (otherWorker !== null && otherWorker.pid !== process.pid && isRunning(otherWorker)) {
    throw new UsageError(
      `process ${otherWorker.pid} is already running a worker with this key: expected another --key`,
    );
  }
  writeFileSync(file, JSON.stringify(identifyProcess(process.pid)), { mode: 0o600 });
}

async function removeAll(folders: readonly string[]): Promise<void> {
  if (folders.length === 0) return;
  // Nothing can be removed from a folder that its owner may not read.
  await run("chmod", ["-R", "u+rwX", ...folders]).catch(() => undefined);
  for (const folder of folders) await rm(folder, { recursive: true, force: true });
}
