/** Schedules in which a log shows a suspension that does not hold (protocol.md, section 15). B's host is the only bad one. */
import assert from "node:assert/strict";
import { isSilentFor } from "../../../node/src/consensus/leadership/removals.ts";
import { hasSuspension, listSuspended } from "../../../node/src/consensus/state/membership.ts";
import { permitColdStart } from "../contract/mandates.ts";
import { memberAt } from "../names.ts";
import type { Schedule, SetStage, Stage } from "../stage.ts";
import { copyDisk, type Disk } from "../world/disk.ts";
import { setElectingStage } from "./elections.ts";

const [a, b, c] = [0, 1, 2];
const suspendAfterHeartbeats = 50;

function setSuspendingStage(set: SetStage): Stage {
  return setElectingStage(set, 3, { suspendAfterMs: suspendAfterHeartbeats * 100 });
}

/** @returns the function that reconnects C */
function suspendC(stage: Stage): () => void {
  const mend = stage.part([c], [a, b]);
  const isProved = () => listSuspended(stage.process(b).replica().membership).length > 0;
  stage.until("B holds the proof", isProved);
  stage.run(2);
  return mend;
}

/** B and C commit a write without A. Then A and B start on these disks, and must wait until C is back. */
function writeAndRollBack(stage: Stage, diskOfA: Disk, oldDiskOfB: Disk): void {
  const isActive = (site: number) => stage.process(site).replica().leadership?.stage === "active";
  stage.until("B or C leads", () => isActive(b) || isActive(c));
  assert.equal(stage.increment(b, 1), 1);
  stage.crash(b);
  const diskOfC = stage.crash(c);
  stage.start(a, diskOfA);
  stage.start(b, oldDiskOfB);
  stage.run(300);
  assert.equal(stage.read(a), undefined);
  stage.start(c, diskOfC);
  stage.untilWell();
  stage.expectValue(1, [a, b, c]);
}

const uncommitted: Schedule = (set) => {
  const stage = setSuspendingStage(set);
  const mendC = stage.part([c], [a, b]);
  // The silence is noticed after ten heartbeats, and the next tick comes in half of one.
  const almostMs = (suspendAfterHeartbeats - 10.6) * stage.heartbeatMs;
  stage.until("the suspension is almost due", () =>
    isSilentFor(stage.process(a).replica(), memberAt(c), almostMs),
  );
  const mendB = stage.world.network.cut(a, b);
  const isAppended = () => hasSuspension(stage.process(a).replica().membership, memberAt(c));
  stage.until("A has appended the suspension", isAppended, 10);
  stage.run(1);
  const [diskOfA, oldDiskOfB] = [stage.crash(a), copyDisk(stage.process(b).disk)];
  mendB();
  mendC();
  writeAndRollBack(stage, diskOfA, oldDiskOfB);
};

const endedByRejoin: Schedule = (set) => {
  const stage = setSuspendingStage(set);
  const mendC = suspendC(stage);
  const oldDiskOfB = copyDisk(stage.process(b).disk);
  mendC();
  stage.run(20);
  writeAndRollBack(stage, stage.crash(a), oldDiskOfB);
};

const endedByPermit: Schedule = (set) => {
  const stage = setSuspendingStage(set);
  const mendC = suspendC(stage);
  const [diskOfA, oldDiskOfB] = [stage.crash(a), copyDisk(stage.process(b).disk)];
  mendC();
  stage.world.oracle.permitted([memberAt(a)]);
  stage.mine({ name: "the owner's permit", call: permitColdStart([memberAt(a)]) });
  writeAndRollBack(stage, diskOfA, oldDiskOfB);
};

export const suspensionSchedules: Readonly<Record<string, Schedule>> = {
  "a leader fails before its suspension of a member is committed": uncommitted,
  "an old disk hides that a suspended member has rejoined": endedByRejoin,
  "an old disk hides that a permit has ended a suspension": endedByPermit,
};
