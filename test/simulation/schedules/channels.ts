/** Schedules in which a faulty endpoint must not cost a member its channels (protocol.md, section 14). */
import assert from "node:assert/strict";
import { attesters } from "../attestation/knowledge.ts";
import { leave } from "../contract/roster.ts";
import { checkLiveness } from "../liveness/check.ts";
import type { Remedy } from "../liveness/remedies.ts";
import { memberAt } from "../names.ts";
import type { Schedule, SetStage, Stage } from "../stage.ts";
import { setElectingStage } from "./elections.ts";

const [a, b, c] = [0, 1, 2];
/** In heartbeats, by attestation's clock. */
const minute = 30;

function setAttestingStage(set: SetStage, size = 3): Stage {
  const stage = setElectingStage(set, size, { attestation: { clockRate: 20, deviceCount: 3 } });
  stage.run(10);
  return stage;
}

function restart(stage: Stage, site: number): void {
  const { name, replica } = stage.start(site, stage.crash(site));
  stage.until(`${name} has rejoined`, () => replica().status === "normal");
}

function expectServes(
  { world }: Stage,
  majority: readonly number[],
  remedies: readonly Remedy[] = [],
): void {
  assert.deepEqual(checkLiveness(world, majority)?.remedies, remedies);
}

/** B's proof names a block that C lacks. After ten minutes, B also finds C's blocks too old. */
const restartWhileStuck =
  (minutes: number): Schedule =>
  (set) => {
    const stage = setAttestingStage(set);
    stage.world.chain.freezeEndpoint(c);
    stage.run(minutes * minute);
    restart(stage, b);
    stage.crash(a);
    expectServes(stage, [b, c]);
  };

/** The chain drops the blocks that C's endpoint shows, and halts at a lower block of the new branch. */
const stuckOnDroppedBlocks: Schedule = (set) => {
  const stage = setAttestingStage(set);
  const { chain } = stage.world;
  stage.run(minute);
  chain.freezeEndpoint(c);
  chain.reorganise(8, 0);
  stage.run(12);
  chain.halt(true);
  stage.run(6 * minute);
  restart(stage, b);
  stage.crash(a);
  expectServes(stage, [b, c]);
};

/** C's endpoint returns for the view and one admission. B then needs C as a witness of all three. */
const restartAfterFlap: Schedule = (set) => {
  const stage = setAttestingStage(set);
  const { chain } = stage.world;
  for (const endpoint of chain.endpoints) endpoint.away = true;
  restart(stage, c);
  // A new boot withdraws its vote, which would use up one of the responses.
  stage.run(20);
  const endpoint = chain.endpoints[c] ?? assert.fail();
  endpoint.away = false;
  endpoint.flapping = { responsesMax: 2, responsesLeft: 2, downMs: 1e9, backAtMs: 0 };
  stage.until("C reads the view", () => !attesters.get(stage.process(c))?.latest?.isStored);
  stage.start(b, stage.crash(b));
  expectServes(stage, [a, b, c]);
};

const restartWithoutWitnesses: Schedule = (set) => {
  const stage = setAttestingStage(set);
  for (const endpoint of stage.world.chain.endpoints) endpoint.away = true;
  stage.crash(c);
  const { replica } = stage.start(b, stage.crash(b));
  stage.run(minute);
  assert.equal(replica().view, null);
  expectServes(stage, [a, b], ["repair the chain", "permit"]);
};

/** A's new boot needs B for the roster before the removal, but the contract has no record to verify B by. */
const restartDuringRemoval: Schedule = (set) => {
  const stage = setAttestingStage(set, 2);
  const { chain } = stage.world;
  stage.mine({ name: "departure of B", call: leave(memberAt(b)) });
  stage.until("B is removed", () => chain.head().roster.members.length === 1);
  stage.start(a, stage.crash(a));
  expectServes(stage, [a, b], ["bring members back"]);
};

export const channelSchedules: Readonly<Record<string, Schedule>> = {
  "a member restarts while another's endpoint is stuck": restartWhileStuck(1),
  "a member restarts after another's endpoint has been stuck for long": restartWhileStuck(12),
  "a member restarts while another's endpoint is stuck on dropped blocks": stuckOnDroppedBlocks,
  "a member restarts without the chain after a witness's endpoint has flapped": restartAfterFlap,
  "a member restarts without the chain while a witness is down": restartWithoutWitnesses,
  "a member restarts before the removal of the only other is committed": restartDuringRemoval,
};
