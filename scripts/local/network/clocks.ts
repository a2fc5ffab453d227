/** Shifts the nodes' wall clocks, through the files that `clockPreload.ts` reads. */

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { writeDurably } from "../../../node/src/lib/durableFile.ts";
import { nodeName } from "../../clusterAccess/addresses.ts";
import type { Command } from "../../lib/child.ts";
import { signedDuration } from "../../lib/duration.ts";
import type { FaultLabel } from "../control/messages.ts";

export type Clocks = {
  adapt(number: number, command: Command): Command;
  /** @param offsetMs how far the clock is ahead; 0 restores the correct time */
  set(number: number, offsetMs: number): Promise<void>;
  heal(): Promise<void>;
  listLabels(number: number): readonly FaultLabel[];
};

export const clockPreload = fileURLToPath(new URL("./clockPreload.ts", import.meta.url));
/** The environment variable with the path of the clock's file. */
export const clockVariable = "CHAOS_CLOCK";

export function clockFileName(number: number): string {
  return `${nodeName(number)}.clock`;
}

/** @param folder the folder for the clock files, which is created when the first clock is set */
export function createClocks(folder: string): Clocks {
  const offsets = new Map<number, number>();
  const filePath = (number: number) => join(folder, clockFileName(number));

  async function set(number: number, offsetMs: number): Promise<void> {
    await mkdir(folder, { recursive: true });
    // Replace the file atomically, so that a node never reads a partial number.
    await writeDurably(filePath(number), String(offsetMs));
    offsets.set(number, offsetMs);
  }

  return {
    adapt: (number, command) => ({
      ...command,
      // The preload comes before the program's own file, which is the last argument.
      args: command.args.toSpliced(-1, 0, "--import", clockPreload),
      env: { ...command.env, [clockVariable]: filePath(number) },
    }),
    set,
    async heal() {
      for (const number of offsets.keys()) await set(number, 0);
    },
    listLabels(number) {
      const offsetMs = offsets.get(number) ?? 0;
      return offsetMs === 0 ? [] : [{ text: `clock ${signedDuration(offsetMs)}`, hampers: false }];
    },
  };
}
