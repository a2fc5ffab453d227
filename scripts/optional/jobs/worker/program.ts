/** The programs of jobs: a container, or a WebAssembly module. */

import type { Description } from "../../../../node/src/optional/jobs/schema.ts";
import type { Env } from "../../../../node/src/services/sealedEnv.ts";

/** A job that this worker has claimed, with its files in place. */
export type Task = {
  /** A name that nothing else on this machine has. */
  readonly name: string;
  /** `id`: the job's id in the cluster. */
  readonly description: Omit<Description, "env"> & { readonly id?: string };
  readonly env: Env;
  /** Contains `inputs/`, with a file for each CID, and a folder for each job that this one waited for. */
  readonly folder: string;
  /** A folder. Its files are the result. */
  readonly output: string;
  /** Gets what the program prints, as it comes. */
  readonly onOutput?: (text: string) => void;
};

export type ProgramExit = {
  /** null: the program was stopped. */
  readonly exitCode: number | null;
  /** The end of the program's output, in UTF-8. */
  readonly output: string;
};

export type RunningProgram = {
  /** Never rejects. */
  readonly ended: Promise<ProgramExit>;
  /** The last percentage that the program printed; undefined: none. */
  progress(): number | undefined;
  /**
   * @param isPaused whether the program should pause now
   * @throws Error if that has not taken effect
   */
  pause(isPaused: boolean): Promise<void>;
  stop(): Promise<void>;
};

export type Program = {
  /**
   * First fetches everything that the job needs.
   *
   * @throws Error if that is unavailable, or does not match its hash
   */
  start(task: Task, signal: AbortSignal): Promise<RunningProgram>;
};
