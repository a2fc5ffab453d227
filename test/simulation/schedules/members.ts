/** Members that join and leave. */
import assert from "node:assert/strict";
import { findMember } from "../../../node/src/consensus/state/roster.ts";
import { remove } from "../contract/mandates.ts";
import { leave } from "../contract/roster.ts";
import { fastDigest } from "../digest.ts";
import { memberAt } from "../names.ts";
import { Violation } from "../oracle/violation.ts";
import type { SetStage, Stage } from "../stage.ts";
import { blankDisk } from "../world/disk.ts";
import { endAll, endProcess } from "../world/machines.ts";
import { depart, join } from "../world/operators.ts";
import { countRejoins } from "./stale.ts";

const [a, b, c, d, e] = [0, 1, 2, 3, 4];

/**
 * "(2) n=5→4→3 with a clone of B: A leads; clone B2 rejoins by {A,D,E}; E removed; B2 leads, removes
 * D; the old boot B1 with laggard C must not form a quorum of {A,B,C}."
 */
export function shrinkingUnderClone(set: SetStage): void {
  const stage = set(5);
  assert.equal(stage.increment(a, 1), 1);
  const heal = stage.part([c], [a, b, d, e]);
  const older = stage.process(b);
  older.pause();
  const rejoined = stage.clone(b);
  stage.until("B2 is normal", () => rejoined.replica().status === "normal");
  removeMember(stage, e);
  stage.elect(b);
  stage.untilActive(rejoined);
  removeMember(stage, d);
  assert.equal(stage.increment(a, 10), 11);

  stage.part([a], [b, c]);
  const disk = stage.crash(b);
  heal();
  older.resume();
  stage.elect(c);
  stage.run(50);
  assert.notEqual(stage.process(c).replica().leadership?.stage, "active");

  endProcess(stage.world, older);
  stage.start(b, disk);
  stage.world.network.heal();
  stage.untilWell();
  stage.expectValue(11, [a, b, c]);
}

/** The member asks to leave, the leader removes it, and its machine ends once nothing depends on it. */
export function removeMember(stage: Stage, site: number): void {
  const { world } = stage;
  const host = world.hosts[site] ?? assert.fail(`there is no site ${site}`);
  depart(world, host, { staysUp: false, by: "operator" });
  const isMember = () => findMember(world.chain.head().roster, host.member) !== undefined;
  stage.until("it is removed", () => !isMember());
  const { leader, mandate } = world.chain.head();
  const leading = world.hosts.find(({ member }) => member === leader)?.processes.at(-1);
  stage.until("its removal is committed", () => {
    const leadership = leading?.replica().leadership;
    return leadership?.mandate === mandate && leadership.stage === "active";
  });
  endAll(world, host);
  host.purpose = "absent";
}

/**
 * "(3) n=4: A removes B, the block is reorganised away, A removes C instead." {A,C} are a quorum of
 * the one roster, {B,D} of the other.
 */
export function reorganisedRemoval(set: SetStage): void {
  const stage = set(4, { blockMs: 500 });
  const { chain, hosts, oracle } = stage.world;
  assert.equal(stage.increment(a, 1), 1);
  const heal = stage.part([a, c], [b, d]);
  const { mandate } = chain.head();
  removeAtOnce(stage, b);
  const isPromised = () => {
    const { leadership } = stage.process(a).replica();
    const { promised } = stage.process(c).replica();
    return leadership?.mandate === mandate + 1 && promised?.term === leadership.term;
  };
  stage.until("C promises", isPromised);
  const endpoints = [a, c].flatMap((site) => chain.endpoints[site] ?? []);
  for (const endpoint of endpoints) endpoint.away = true;
  const committed = oracle.committedTo();
  stage.increment(a, 100);

  chain.reorganise(64, 1);
  assert.equal(chain.head().mandate, mandate);
  removeAtOnce(stage, c);
  stage.elect(d);
  stage.increment(d, 10);
  assert.equal(oracle.committedTo(), committed);

  const host = hosts[c] ?? assert.fail("there is no site of C");
  host.purpose = "leaving";
  for (const endpoint of endpoints) endpoint.away = false;
  heal();
  stage.untilWell();
  // Unanswered calls to A and D may have taken effect, or not.
  const value = stage.read(a) ?? assert.fail("A does not answer");
  assert.ok([1, 11, 101, 111].includes(value));
  stage.expectValue(value, [b, d]);
}

/** The member asks to leave, and is removed before any node reads of it. */
export function removeAtOnce(stage: Stage, site: number): void {
  const { leader, mandate, roster } = stage.world.chain.head();
  const member = findMember(roster, memberAt(site)) ?? assert.fail(`no member has site ${site}`);
  if (leader === null) assert.fail("there is no leader to remove it");
  stage.mine({ name: "departure", call: leave(member.id) });
  const change = { sender: leader, mandate, slot: member.slot };
  stage.mine({ name: "removal", call: remove(change, fastDigest) });
}

/** D's admission needs a quorum of the roster before it and one of its own. {A,D} are neither. */
export function admissionUnderPartition(set: SetStage): void {
  const stage = set(3, { siteCount: 4 });
  const { chain, hosts, network } = stage.world;
  assert.equal(stage.increment(a, 1), 1);
  join(stage.world, hosts[d] ?? assert.fail("there is no site of D"), "kept");
  const isAdmitted = () => findMember(chain.head().roster, memberAt(d)) !== undefined;
  stage.until("D is admitted", isAdmitted);
  stage.part([a, d], [b, c]);
  stage.run(30);
  assert.notEqual(stage.process(a).replica().leadership?.stage, "active");
  stage.elect(b);
  stage.run(30);
  assert.notEqual(stage.process(b).replica().leadership?.stage, "active");
  network.heal();
  stage.untilWell();
  stage.expectValue(1, [a, b, c, d]);
  assert.equal(stage.increment(d, 1), 2);
}

/** A leader cannot remove itself: it hands over, and its successor removes it. */
export function departureOfLeader(set: SetStage): void {
  const stage = set(3);
  const { world } = stage;
  assert.equal(stage.increment(a, 1), 1);
  const host = world.hosts[a] ?? assert.fail("there is no site of A");
  depart(world, host, { staysUp: false, by: "operator" });
  stage.until("A asks to go", () => world.chain.head().departing.has(host.member));
  stage.untilWell();
  endAll(world, host);
  host.purpose = "absent";
  stage.untilWell();
  stage.expectValue(1, [b, c]);
  assert.equal(stage.increment(b, 1), 2);
}

/** A pending node that lost its state becomes a member under the boot that registered last. */
export function pendingNodeRestarts(set: SetStage): void {
  const stage = set(3, { siteCount: 4 });
  const { world } = stage;
  assert.equal(stage.increment(a, 1), 1);
  const heal = stage.part([d], [a, b, c]);
  join(world, world.hosts[d] ?? assert.fail("there is no site of D"), "kept");
  stage.until("D waits", () => world.chain.head().pending.length === 1);
  stage.crash(d);
  const restarted = stage.start(d, blankDisk());
  stage.until(
    "its new boot is registered",
    () => world.chain.head().pending[0]?.bootKey === restarted.boot.bootKey,
  );
  heal();
  stage.untilWell();
  const listed = findMember(world.chain.head().roster, memberAt(d));
  assert.equal(listed?.bootKey, restarted.boot.bootKey);
  assert.equal(countRejoins(stage.process(a), restarted), 0);
  stage.expectValue(1, [d]);
}

/** The admitted boot is already dead, so the next one has to rejoin. */
export function admittedBootIsDead(set: SetStage): void {
  const stage = set(3, { siteCount: 4 });
  const { world } = stage;
  assert.equal(stage.increment(a, 1), 1);
  join(world, world.hosts[d] ?? assert.fail("there is no site of D"), "kept");
  const isAdmitted = () => findMember(world.chain.head().roster, memberAt(d)) !== undefined;
  stage.until("D is admitted", isAdmitted);
  stage.crash(d);
  const restarted = stage.start(d, blankDisk());
  stage.untilWell();
  assert.equal(countRejoins(stage.process(a), restarted), 1);
  stage.expectValue(1, [a, d]);
}

/** Over such a network it takes long to catch up. Until then the others continue without the new node. */
export function joinFarBehind(set: SetStage): void {
  const network = { delayMs: 100, jitterMs: 1, loss: 0, duplication: 0, ordered: true };
  const stage = set(1, { siteCount: 2, batchBytesMax: 1, batchesInFlightMax: 1, network });
  const { world } = stage;
  for (let value = 1; value <= 60; value += 1) assert.equal(stage.increment(a, 1), value);
  join(world, world.hosts[b] ?? assert.fail("there is no site of B"), "kept");
  for (let value = 61; value <= 70; value += 1) {
    if (stage.increment(a, 1) === value) continue;
    throw new Violation("the cluster serves again", `no answer to +1 at ${value - 1}`);
  }
  stage.untilWell();
  stage.expectValue(70, [b]);
}
