/** Attacks of all hosts together, by name. Each one succeeds if a rule of section 17 is switched off. */
import { oneLogRevision } from "../../contract/checkpoints.ts";
import { judge, type Outcome } from "../simulate.ts";
import { createWorld, type Settings } from "../world.ts";
import { changingLogSchedules } from "./changingLogs.ts";
import { overtakingSchedules } from "./overtaking.ts";
import { repeatedColdStartSchedules } from "./repeatedColdStarts.ts";
import type { Schedule } from "./steps.ts";

export const attacks: Readonly<Record<string, Schedule>> = {
  ...overtakingSchedules,
  ...repeatedColdStartSchedules,
  ...changingLogSchedules,
};

const defaults: Settings = {
  memberCount: 3,
  contractRevision: oneLogRevision,
  coldStart: "all",
  batchBytesMax: 100_000,
  retainedEntries: 0,
  chainWaitMs: null,
  suspendAfterMs: null,
};

export function playAttack({ play, ...settings }: Schedule, isRecording = false): Outcome {
  const world = createWorld({ ...defaults, ...settings }, isRecording);
  return judge(world, () => play(world));
}
