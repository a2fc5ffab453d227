/** Explores schedules in separate processes. */
import { createProcessRunner } from "../workers/processRunner.ts";
import type { ExplorationResult, ExplorationTask } from "./exploreMain.ts";

/** @throws Error with the process's output if the schedule cannot be played */
export type Explore = (task: ExplorationTask) => Promise<ExplorationResult>;

export function createExplorers(): Explore {
  const run = createProcessRunner<ExplorationResult>(new URL("exploreMain.ts", import.meta.url));
  return (task) => run(JSON.stringify(task));
}
