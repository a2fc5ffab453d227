/** Makes the nodes' disks slow or full, through the files that `diskPreload.ts` reads. */

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { writeDurably } from "../../../node/src/lib/durableFile.ts";
import { nodeName } from "../../clusterAccess/addresses.ts";
import type { Command } from "../../lib/child.ts";
import type { DiskCondition } from "./diskPreload.ts";

export type DiskConditions = {
  adapt(number: number, command: Command): Command;
  /** Returns a function that makes the disk healthy again. */
  impair(number: number, condition: DiskCondition): Promise<() => Promise<void>>;
};

export const diskPreload = fileURLToPath(new URL("./diskPreload.ts", import.meta.url));
/** The environment variable with the path of the condition's file. */
export const diskVariable = "CHAOS_DISK";

export function conditionFileName(number: number): string {
  return `${nodeName(number)}.disk`;
}

/** @param folder the folder for the condition files, which is created when the first disk is impaired */
export function createDiskConditions(folder: string): DiskConditions {
  const filePath = (number: number) => join(folder, conditionFileName(number));

  async function set(number: number, condition: DiskCondition): Promise<void> {
    await mkdir(folder, { recursive: true });
    // Replace the file atomically, so that a node never reads a partial file.
    await writeDurably(filePath(number), JSON.stringify(condition));
  }

  return {
    adapt: (number, command) => ({
      ...command,
      // The preload comes before the program's own file, which is the last argument.
      args: command.args.toSpliced(-1, 0, "--import", diskPreload),
      env: { ...command.env, [diskVariable]: filePath(number) },
    }),
    async impair(number, condition) {
      await set(number, condition);
      return () => set(number, { delayMs: 0, isFull: false });
    },
  };
}
