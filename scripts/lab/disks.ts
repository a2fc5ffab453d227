/** The folders that serve as the nodes' disks. Each is a separate file system, if mounting is possible. */
import { execFileSync } from "node:child_process";
import { constants, readdirSync } from "node:fs";
import { cp, lstat, mkdir, rm, statfs, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";

/** The store grows throughout a run, and a node that has lost data needs room for two copies. Only used space takes memory. */
const sizeBytes = 4 * 1_024 ** 3;
/** The free space that is left when a disk is shrunk, before it is filled. */
const marginBytes = 16 * 1_024 ** 2;

export type SmallDisks = {
  /** Why disks cannot be filled here; `null` if they can. */
  readonly unfillableReason: string | null;
  /** Fills the node's disk. Returns a function that frees the space again. */
  fill(number: number): Promise<() => Promise<void>>;
  /**
   * All nodes must have exited.
   * @param keepIn the folder to copy the disks to, or `null` to discard them
   */
  close(keepIn: string | null): Promise<void>;
};

/**
 * @param folders in the order of the nodes
 * @throws Error if they cannot be made
 */
export async function openSmallDisks(folders: readonly string[]): Promise<SmallDisks> {
  for (const folder of folders) await mkdir(folder, { recursive: true });
  const mounted: string[] = [];
  return {
    unfillableReason: mountAll(folders, mounted),
    async fill(number) {
      const folder = folders[number - 1] ?? "";
      const fillerFile = join(folder, "ballast");
      const { blocks, bfree, bsize } = await statfs(folder);
      resize(folder, (blocks - bfree) * bsize + marginBytes);
      const { bavail } = await statfs(folder);
      // The node writes as well, so the disk may be full even earlier.
      await writeFile(fillerFile, Buffer.alloc(bavail * bsize)).catch((error) => {
        if (error.code !== "ENOSPC") throw error;
      });
      return async () => {
        await rm(fillerFile, { force: true });
        resize(folder, sizeBytes);
      };
    },
    async close(keepIn) {
      try {
        for (const folder of folders) {
          if (keepIn === null) await emptyFolder(folder);
          else await copyInto(folder, join(keepIn, basename(folder)));
        }
      } finally {
        for (const folder of mounted.splice(0)) execFileSync("umount", ["--lazy", folder]);
      }
    },
  };
}

function resize(folder: string, bytes: number): void {
  execFileSync("mount", ["-o", `remount,size=${bytes}`, folder], { stdio: "pipe" });
}

function mountAll(folders: readonly string[], mounted: string[]): string | null {
  if (process.platform !== "linux") return "it needs Linux's tmpfs";
  try {
    for (const folder of folders) {
      const options = `size=${sizeBytes}`;
      execFileSync("mount", ["-t", "tmpfs", "-o", options, "tmpfs", folder], { stdio: "pipe" });
      mounted.push(folder);
    }
    return null;
  } catch {
    return "no file system can be mounted here; it needs root";
  }
}

/** The folder itself stays: a file system may be mounted there. */
export async function emptyFolder(folder: string): Promise<void> {
  for (const name of readdirSync(folder)) {
    await rm(join(folder, name), { recursive: true, force: true });
  }
}

/** Leaves out locks and sockets, which belong to running processes and are not part of the data. */
export async function copyInto(from: string, to: string): Promise<void> {
  const skipped = /\/(?:lock|lock\.holder|ballast)$/;
  await cp(from, to, {
    recursive: true,
    mode: constants.COPYFILE_FICLONE,
    filter: async (path) => !skipped.test(path) && !(await lstat(path)).isSocket(),
  });
}
