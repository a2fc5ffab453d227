/** A node whose host shows it a made-up cluster, among members that know the real one. */

import assert from "node:assert/strict";
import { encodeIncrement } from "../../support/counterCommand.ts";
import { coldStart } from "../contract/mandates.ts";
import { fastDigest } from "../digest.ts";
import { withOwnBeginning } from "../faults/lies.ts";
import { injectMadeUpCluster } from "../faults/madeUp.ts";
import type { FakeViewKind } from "../faults/plan.ts";
import type { SetStage, Stage } from "../stage.ts";
import { removeAtOnce } from "./members.ts";

const [a, b, c, d] = [0, 1, 2, 3];

/**
 * Cuts the site off, and starts its node on an empty disk with a lying endpoint. The returned function reconnects the
 * site.
 */
function isolateAndMislead(
  stage: Stage,
  site: number,
  tales: readonly FakeViewKind[],
  heartbeats: number,
): () => void {
  const { world, heartbeatMs } = stage;
  const others = world.hosts.map((each) => each.site).filter((other) => other !== site);
  const heal = stage.part([site], others);
  const host = world.hosts[site] ?? assert.fail(`there is no site ${site}`);
  const lie = { disk: "lost", tales, names: "its own", ending: "nothing" } as const;
  const when = { atMs: 0, target: site, forMs: heartbeats * heartbeatMs };
  injectMadeUpCluster(world, host, { kind: "made-up", ...when, ...lie }, () => undefined);
  return heal;
}

/** The site's node commits many entries, alone. */
function commitAlone(stage: Stage, site: number): () => void {
  const heal = isolateAndMislead(stage, site, ["cold start"], 40);
  stage.run(41);
  assert.ok(stage.process(site).replica().commitIndex > 20);
  return heal;
}

/**
 * C's node is shown a genesis of its own, and then that the true one followed it. What it signs there must not
 * contradict what it signs among the others, or anyone could make the contract revoke it.
 */
export function twoMadeUpContracts(set: SetStage): void {
  const stage = set(3, { checkpointEvery: 2, checkpointMs: 200 });
  assert.equal(stage.increment(a, 1), 1);
  const heal = isolateAndMislead(stage, c, ["genesis", "true beginnings"], 40);
  const node = stage.process(c);
  stage.until("C leads its second mandate", () => node.replica().leadership?.mandate === 2);
  const payload = encodeIncrement(1, null);
  // It continues for a while after the lie has ended.
  for (let count = 0; count < 20; count += 1) {
    node.input({ kind: "propose", wallMs: 0, commands: [{ ticket: 0, payload }] });
    stage.run(3);
  }
  assert.ok(node.replica().commitIndex > 10);
  heal();
  stage.untilWell();
  stage.expectValue(1, [a, b, c]);
}

/**
 * D's removal is not committed, and only A holds its term-start. C's node reports a high commit index from its own
 * log. A and B must not continue without C and D because of that.
 */
export function commitIndexOfItsOwn(set: SetStage): void {
  const stage = set(4);
  assert.equal(stage.increment(a, 1), 1);
  const healC = commitAlone(stage, c);
  removeAtOnce(stage, d);
  const host = stage.world.hosts[d] ?? assert.fail("there is no site of D");
  host.purpose = "leaving";
  const starting = () => stage.process(a).replica().leadership?.stage === "starting";
  stage.until("A has the promises for it", starting);
  const healA = stage.part([a], [b, d]);
  stage.run(5);
  stage.part([d], [a, b, c]);
  stage.part([a], [c]);
  stage.elect(b);
  healA();
  healC();
  stage.part([d], [a, b, c]);
  stage.part([a], [c]);
  stage.run(50);
  assert.notEqual(stage.process(b).replica().leadership?.stage, "active");
  stage.world.network.heal();
  stage.untilWell();
  stage.expectValue(1, [a, b, c]);
}

/**
 * C's node makes the contract begin a cold start that follows the others' log. Then its host claims that the greater
 * log on its own disk is valid as well.
 */
export function coldStartBehindAnother(set: SetStage): void {
  const stage = set(4, { coldStart: "majority" });
  const { chain } = stage.world;
  assert.equal(stage.increment(a, 1), 1);
  const heal = commitAlone(stage, c);
  const disks = [a, b, c, d].map((site) => stage.crash(site));
  heal();
  stage.elect(c);
  disks.forEach((disk, site) => void stage.start(site, disk));
  // The others vote C out, but its request reaches the chain first.
  const { mandate, beginnings } = chain.head();
  const bootKeys = [a, b, c, d].map((site) => stage.process(site).boot.bootKey);
  const former = beginnings[0] ?? assert.fail("there is no genesis");
  const request = { sender: stage.process(c).boot.member, mandate, bootKeys, former };
  stage.mine({ name: "cold start", call: coldStart(request, fastDigest) });
  assert(chain.head().coldMandate > 0);
  const endpoint = chain.endpoints[c] ?? assert.fail("there is no site of C");
  endpoint.lie = withOwnBeginning;
  stage.run(50);
  endpoint.lie = null;
  stage.untilWell();
  stage.expectValue(1, [a, b, c, d]);
}

/** The contract names C leader, and C's host claims that the log which only C's node holds is valid as well. */
export function madeUpLogLeads(set: SetStage): void {
  const stage = set(3);
  assert.equal(stage.increment(a, 1), 1);
  const heal = commitAlone(stage, c);
  const endpoint = stage.world.chain.endpoints[c] ?? assert.fail("there is no site of C");
  endpoint.lie = withOwnBeginning;
  stage.elect(c);
  heal();
  stage.run(50);
  endpoint.lie = null;
  stage.untilWell();
  stage.expectValue(1, [a, b, c]);
}
