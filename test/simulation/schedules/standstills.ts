/** Schedules in which a connected majority must serve, with or without an operator: see liveness/check.ts. */
import assert from "node:assert/strict";
import { handOver } from "../contract/mandates.ts";
import { leave } from "../contract/roster.ts";
import { checkLiveness } from "../liveness/check.ts";
import type { Remedy } from "../liveness/remedies.ts";
import { memberAt } from "../names.ts";
import type { Schedule, Stage } from "../stage.ts";
import { blankDisk } from "../world/disk.ts";
import { join } from "../world/operators.ts";
import { setElectingStage } from "./elections.ts";

const [a, b, c, d, e] = [0, 1, 2, 3, 4];

function expectServes(
  { world }: Stage,
  majority: readonly number[],
  remedies: readonly Remedy[] = [],
): void {
  assert.deepEqual(checkLiveness(world, majority)?.remedies, remedies);
}

const restartDuringRemoval: Schedule = (set) => {
  const stage = setElectingStage(set, 3);
  const { chain, lastChange } = stage.world;
  stage.crash(c);
  stage.mine({ name: "departure of C", call: leave(memberAt(c)) });
  chain.halt(true);
  stage.until("A asks to remove C", () => lastChange.member !== null);
  stage.start(b, stage.crash(b));
  chain.halt(false);
  stage.until("C is removed", () => chain.head().roster.members.length === 2);
  expectServes(stage, [a, b], ["permit"]);
};

/** B has voted for itself while it was cut off, and C has compacted what B lacks. */
const laggardStands: Schedule = (set) => {
  const stage = setElectingStage(set, 3, { snapshotEvery: 3, retainedEntries: 0 });
  stage.part([b], [a, c]);
  for (let count = 0; count < 10; count += 1) stage.increment(a, 1);
  stage.world.chain.halt(true);
  stage.crash(a);
  stage.run(30);
  expectServes(stage, [b, c]);
};

const endpointIsStuck: Schedule = (set) => {
  const stage = setElectingStage(set, 3);
  stage.world.chain.freezeEndpoint(c);
  stage.elect(b);
  stage.crash(a);
  expectServes(stage, [b, c]);
};

/** Only B reads its mandate. D hears no quorum with the old read and borrows B's, while C also hears E, and does. */
const oneMemberHearsMore: Schedule = (set) => {
  const stage = setElectingStage(set, 5);
  for (const site of [c, d, e]) stage.world.chain.freezeEndpoint(site);
  stage.part([e], [b, d]);
  stage.crash(a);
  const { mandate } = stage.world.chain.head();
  const call = handOver({ sender: memberAt(a), mandate, successor: memberAt(b) });
  stage.mine({ name: "hand-over to B", call });
  expectServes(stage, [b, c, d]);
};

const admissionWithoutEndpoint: Schedule = (set) => {
  const stage = setElectingStage(set, 3, { siteCount: 4 });
  const { chain, hosts } = stage.world;
  const [endpoint, host] = [chain.endpoints[c], hosts[d]];
  assert(endpoint !== undefined && host !== undefined);
  stage.crash(b);
  endpoint.away = true;
  join(stage.world, host, "lost");
  expectServes(stage, [a, c]);
  endpoint.away = false;
  stage.until("D is admitted", () => chain.head().roster.members.length === 4);
};

/** The members stay recovering, so the chain must come back first, and then the owner must excuse C. */
const restartsWithoutChain: Schedule = (set) => {
  const stage = setElectingStage(set, 3);
  stage.world.chain.halt(true);
  stage.crash(c);
  stage.start(b, stage.crash(b));
  expectServes(stage, [a, b], ["repair the chain", "permit"]);
};

/** After a power cut, the leader A reaches only C, and B stays down. C must join the votes of D and E. */
const leaderReachesOneMember: Schedule = (set) => {
  const stage = setElectingStage(set, 5);
  stage.part([a], [d, e]);
  const disks = [a, b, c, d, e].map((site) => stage.crash(site));
  for (const [site, disk] of disks.entries()) if (site !== b) stage.start(site, disk);
  stage.until("A is voted out", () => stage.world.chain.head().leader !== memberAt(a), 200);
  expectServes(stage, [c, d, e], ["permit"]);
};

/** A has compacted the log, and the others have lost theirs. They would pay for cold starts that they cannot complete. */
const onlyLogHasEmptyWallet: Schedule = (set) => {
  const stage = setElectingStage(set, 3, { snapshotEvery: 3, retainedEntries: 0 });
  const { chain, hosts } = stage.world;
  for (let count = 0; count < 10; count += 1) stage.increment(a, 1);
  const [disk] = [a, b, c].map((site) => stage.crash(site));
  assert(disk !== undefined && hosts[a] !== undefined);
  hosts[a].isWalletEmpty = true;
  stage.start(a, disk);
  for (const site of [b, c]) stage.start(site, blankDisk());
  const { mandate } = chain.head();
  stage.run(300);
  assert.equal(chain.head().mandate, mandate);
  expectServes(stage, [b, c], ["fund the wallets"]);
};

/** B cannot take over, and keeps resigning in favour of D, while C and E, which do not hear it, vote for C. */
const resignationReachesOneMember: Schedule = (set) => {
  const stage = setElectingStage(set, 5);
  stage.crash(a);
  stage.part([b, d], [c, e]);
  stage.elect(b);
  stage.world.chain.halt(true);
  stage.run(80);
  expectServes(stage, [c, d, e]);
};

/** A and B pass the mandate back and forth, each time before D and E have voted, if these wait too long. */
const minorityHandsOver: Schedule = (set) => {
  const stage = setElectingStage(set, 5, { coldStart: "majority" });
  stage.part([a, b], [c, d, e]);
  const disks = [d, e].map((site) => [site, stage.crash(site)] as const);
  stage.run(20);
  for (const [site, disk] of disks) stage.start(site, disk);
  expectServes(stage, [c, d, e]);
};

export const standstillSchedules: Readonly<Record<string, Schedule>> = {
  "a member restarts while a lost one is being removed": restartDuringRemoval,
  "a member that is a snapshot behind stands while the chain is halted": laggardStands,
  "a leader hands over while a member's endpoint is stuck": endpointIsStuck,
  "of two members with the same stuck endpoint, only one hears a third": oneMemberHearsMore,
  "a node joins while one member is down and another's endpoint is": admissionWithoutEndpoint,
  "one member is down and another restarts while the chain is halted": restartsWithoutChain,
  "the only member that has kept the log cannot pay for the cold start": onlyLogHasEmptyWallet,
  "the leader of restarted members reaches only one of them": leaderReachesOneMember,
  "a resignation reaches only one member of the majority": resignationReachesOneMember,
  "a minority hands over while members of the majority restart": minorityHandsOver,
};
