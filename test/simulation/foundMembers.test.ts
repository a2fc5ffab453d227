/** Bugs that random seeds found once members changed, each replayed as a fixed schedule (see found.test.ts). */

import { expect, test } from "vitest";
import { noHash } from "../../node/src/consensus/state/ids.ts";
import { asCandidate } from "../../node/src/consensus/state/replica.ts";
import { revoke } from "./contract/roster.ts";
import { checkLiveness } from "./liveness/check.ts";
import { memberAt } from "./names.ts";
import { setElectingStage } from "./schedules/elections.ts";
import { removeAtOnce, removeMember } from "./schedules/members.ts";
import { type Stage, setStage } from "./stage.ts";
import { blocksKept } from "./world/chain.ts";
import { blankDisk } from "./world/disk.ts";
import { join } from "./world/operators.ts";

const [a, b, c, d, e] = [0, 1, 2, 3, 4];

function siteAt({ world }: Stage, site: number) {
  const host = world.hosts[site];
  if (host === undefined) throw new Error(`there is no site ${site}`);
  return host;
}

function restart(stage: Stage, sites: readonly number[]): void {
  const disks = sites.map((site) => [site, stage.crash(site)] as const);
  for (const [site, disk] of disks) stage.start(site, disk);
}

// It asked for a cold start for ever, which the contract refuses to a revoked leader.
test("a revoked leader is replaced after all members have restarted", () => {
  const stage = setStage(3);
  expect(stage.increment(a, 1)).toBe(1);
  stage.mine({ name: "revocation", call: revoke(memberAt(a)) });
  siteAt(stage, a).purpose = "leaving";
  restart(stage, [a, b, c]);
  stage.untilWell();
  stage.expectValue(1, [b, c]);
});

// The member that was gone was taken for normal, so the one that had restarted could not rejoin.
test("a majority keeps serving when one member is gone and only one of the others restarted", () => {
  const stage = setStage(3, { coldStart: "majority" });
  expect(stage.increment(a, 1)).toBe(1);
  stage.crash(c);
  siteAt(stage, c).purpose = "gone";
  restart(stage, [b]);
  stage.untilWell();
  stage.expectValue(1, [a, b]);
});

// Because of its own outdated log, it waited for members that had been removed and had ended since.
test("a lagging member that leads a cold start does not wait for members that have left", () => {
  const stage = setStage(5);
  const heal = stage.part([c], [a, b, d, e]);
  for (const site of [e, d]) removeMember(stage, site);
  expect(stage.increment(a, 1)).toBe(1);
  const disks = [a, b].map((site) => stage.crash(site));
  heal();
  disks.forEach((disk, site) => void stage.start(site, disk));
  stage.elect(c);
  stage.untilWell();
  stage.expectValue(1, [a, b, c]);
});

// It could not know which others it needed, and asked for one cold start after another.
test("a leader without a log hands a cold start over to a member that knows which members the cold start needs", () => {
  const stage = setStage(3);
  expect(stage.increment(a, 1)).toBe(1);
  const heal = stage.part([c], [a, b]);
  expect(stage.increment(a, 10)).toBe(11);
  removeAtOnce(stage, b);
  siteAt(stage, b).purpose = "leaving";
  const [, diskOfB, diskOfC] = [a, b, c].map((site) => stage.crash(site));
  heal();
  stage.start(a, blankDisk());
  if (diskOfB) stage.start(b, diskOfB);
  if (diskOfC) stage.start(c, diskOfC);
  stage.untilWell();
  stage.expectValue(11, [a, c]);
});

// It had refused the cold start because of an anchor that did not exist, and did not check again.
test("a cold start that a forged anchor blocked resumes once the RPC endpoint stops lying", () => {
  const stage = setStage(3);
  expect(stage.increment(a, 1)).toBe(1);
  const [endpoint] = stage.world.chain.endpoints;
  const anchor = { beginning: noHash, index: 1_000, logRoot: noHash };
  if (endpoint) endpoint.lie = (truth) => ({ ...truth, anchor });
  restart(stage, [a, b, c]);
  stage.until("it refuses", () => asCandidate(stage.process(a).replica())?.rollback != null);
  if (endpoint) endpoint.lie = null;
  stage.untilWell();
  stage.expectValue(1, [a, b, c]);
});

// It led a term that the contract had taken back. No member can be admitted in such a term.
test("a node can join a single-member cluster after a reorganisation has reverted its membership changes", () => {
  const stage = setStage(1, { siteCount: 2 });
  expect(stage.increment(a, 1)).toBe(1);
  join(stage.world, siteAt(stage, b), "kept");
  stage.untilWell();
  removeMember(stage, b);
  stage.world.chain.reorganise(64, 1);
  expect(stage.world.chain.head().mandate).toBe(1);
  join(stage.world, siteAt(stage, b), "kept");
  stage.untilWell();
  stage.expectValue(1, [b]);
});

// The members were normal, so none of them named the chain as an obstacle.
test("members report that they need the chain after it has lost a cold start's confirmation", () => {
  const stage = setElectingStage(setStage, 3, { siteCount: 4, confirmations: 2, blockMs: 1_000 });
  const { chain } = stage.world;
  restart(stage, [a, b, c]);
  stage.untilWell();
  // Once this admission is reverted, the leader needs a new term in the cold start's mandate.
  join(stage.world, siteAt(stage, d), "kept");
  stage.until("D is admitted", () => chain.head().roster.members.length === 4);
  stage.untilWell();
  chain.halt(true);
  chain.reorganise(blocksKept, 1);
  stage.run(150);
  expect(checkLiveness(stage.world, [a, b, c])?.remedies).toEqual(["repair the chain"]);
});
