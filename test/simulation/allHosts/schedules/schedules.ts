/** Attacks of all hosts together, by name. Each one succeeds if some rule is switched off. */
import { oneLogRevision } from "../../contract/checkpoints.ts";
import { judge, type Outcome } from "../simulate.ts";
import { createWorld, type Settings } from "../world.ts";
import { changingLogSchedules } from "./changingLogs.ts";
import { overtakingSchedules } from "./overtaking.ts";
import { readmission } from "./readmission.ts";
import { repeatedColdStartSchedules } from "./repeatedColdStarts.ts";
import type { Schedule } from "./steps.ts";

export const attacks: Readonly<Record<string, Schedule>> = {
  ...overtakingSchedules,
  ...repeatedColdStartSchedules,
  ...changingLogSchedules,
  "a member returns before the log shows that its removal is committed": {
    play: readmission,
    batchBytesMax: 1,
    memberCount: 5,
  },
};

const defaults: Settings = {
  memberCount: 3,
  contractRevision: oneLogRevision,
  coldStart: "all",
  batchBytesMax: 100_000,
  retainedEntries: 0,
  chainWaitMs: null,
  suspendAfterMs: 45_000,
};

export function playAttack({ play, ...settings }: Schedule, isRecording = false): Outcome {
  const world = createWorld({ ...defaults, ...settings }, isRecording);
  return judge(world, () => play(world));
}
