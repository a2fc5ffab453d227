/** Sets the nodes' wall clocks, which `clockPreload.ts` reads. */
import { rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { makeFolder } from "../../../node/src/folder.ts";
import type { Command } from "../../lib/child.ts";
import { signedDuration } from "../../lib/duration.ts";
import { nodeName } from "../../target/addresses.ts";
import type { Mark } from "../control/words.ts";

export type Clocks = {
  adapt(number: number, command: Command): Command;
  /** @param offMs how far the clock is ahead; 0 is right */
  set(number: number, offMs: number): Promise<void>;
  mend(): Promise<void>;
  marksOn(number: number): readonly Mark[];
};

export const clockPreload = fileURLToPath(new URL("./clockPreload.ts", import.meta.url));
/** The environment variable with the path of the clock's file. */
export const clockVariable = "CHAOS_CLOCK";

export function clockFileOf(number: number): string {
  return `${nodeName(number)}.clock`;
}

/** @param folder made when the first clock is set */
export function createClocks(folder: string): Clocks {
  const offsets = new Map<number, number>();
  const fileOf = (number: number) => join(folder, clockFileOf(number));

  async function set(number: number, offMs: number): Promise<void> {
    await makeFolder(folder);
    // Replaced in one step, so that nobody reads half a number.
    const next = `${fileOf(number)}.next`;
    await writeFile(next, String(offMs));
    await rename(next, fileOf(number));
    offsets.set(number, offMs);
  }

  return {
    adapt: (number, command) => ({
      ...command,
      // The preload comes before the program's own file, which is the last argument.
      args: command.args.toSpliced(-1, 0, "--import", clockPreload),
      env: { ...command.env, [clockVariable]: fileOf(number) },
    }),
    set,
    async mend() {
      for (const number of offsets.keys()) await set(number, 0);
    },
    marksOn(number) {
      const offMs = offsets.get(number) ?? 0;
      return offMs === 0 ? [] : [{ text: `clock ${signedDuration(offMs)}`, hampers: false }];
    },
  };
}
