/** Two concurrent runs in one folder would send everything twice, and overwrite each other's records. */
import { existsSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { lockDirectory } from "../../node/src/storage/lock.ts";
import { fileNames } from "../deploymentState/deployment.ts";
import type { DeployOptions } from "./options.ts";

/** A dry run takes no lock. A run that saves no record leaves no new folder behind. */
export async function withFolderLock<Value>(
  { dir, dryRun }: Pick<DeployOptions, "dir" | "dryRun">,
  work: () => Promise<Value>,
  recordName: string = fileNames.deployment,
): Promise<Value> {
  if (dryRun) return await work();
  const createdFolder = await mkdir(resolve(dir), { recursive: true });
  const lock = lockDirectory(dir);
  try {
    return await work();
  } finally {
    lock.release();
    const isSaved = existsSync(join(dir, recordName));
    if (createdFolder !== undefined && !isSaved) await rm(createdFolder, { recursive: true });
  }
}
