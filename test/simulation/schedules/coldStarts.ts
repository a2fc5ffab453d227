/** Clusters that lost most of their state. */

import assert from "node:assert/strict";
import type { Input } from "../../../node/src/consensus/input.ts";
import { mandate, term } from "../../../node/src/consensus/state/ids.ts";
import { asCandidate, type Replica } from "../../../node/src/consensus/state/replica.ts";
import { step } from "../../../node/src/consensus/step.ts";
import type { SetStage } from "../stage.ts";
import { applyWrite, blankDisk, copyDisk, type Disk } from "../world/disk.ts";
import { join } from "../world/operators.ts";
import { removeAtOnce } from "./members.ts";

const [a, b, c] = [0, 1, 2];

/** B's removal is not committed, and only B still holds what A and B committed before. */
export function coldStartDuringRemoval(set: SetStage): void {
  const stage = set(3);
  const { hosts } = stage.world;
  assert.equal(stage.increment(a, 1), 1);
  const heal = stage.part([c], [a, b]);
  assert.equal(stage.increment(a, 10), 11);
  removeAtOnce(stage, b);
  const host = hosts[b] ?? assert.fail("there is no site of B");
  host.purpose = "leaving";
  stage.elect(c);

  const [, diskOfB, diskOfC] = [a, b, c].map((site) => stage.crash(site));
  heal();
  stage.start(a, blankDisk());
  stage.start(c, diskOfC ?? assert.fail("there is no disk of C"));
  stage.run(100);
  assert.notEqual(stage.process(c).replica().leadership?.stage, "active");

  // The cold start needs B, which starts and is then out of reach again.
  stage.start(b, diskOfB ?? assert.fail("there is no disk of B"));
  stage.until("a cold start", () => stage.world.chain.head().coldMandate > 0);
  const healB = stage.part([b], [a, c]);
  stage.run(50);
  assert.notEqual(stage.process(c).replica().leadership?.stage, "active");
  healB();
  stage.untilWell();
  stage.expectValue(11, [a, c]);
}

/** `COLD_START=majority`: C is gone for good, and A and B continue without it. */
export function majorityColdStart(set: SetStage): void {
  const stage = set(3, { coldStart: "majority" });
  const { chain, hosts } = stage.world;
  assert.equal(stage.increment(a, 7), 7);
  const host = hosts[c] ?? assert.fail("there is no site of C");
  stage.crash(c);
  host.purpose = "gone";
  const disks = [a, b].map((site) => stage.crash(site));
  disks.forEach((disk, site) => void stage.start(site, disk));
  stage.untilWell();
  assert.ok(chain.head().coldMandate > 0);
  stage.expectValue(7, [a, b]);
  assert.equal(stage.increment(b, 1), 8);
}

/** All disks are rolled back to before the anchor. This is beyond the fault model, but must be noticed. */
export function rollbackBehindAnchor(set: SetStage): void {
  const stage = set(3, { checkpointEvery: 4, checkpointMs: 500, anchorEveryMs: 500 });
  const { world } = stage;
  assert.equal(stage.increment(a, 1), 1);
  const old = [a, b, c].map((site) => copyDisk(stage.process(site).disk));
  const rolledBackTo = Math.max(...old.map(({ entries }) => entries.length));
  for (let value = 2; value <= 8; value += 1) assert.equal(stage.increment(a, 1), value);
  stage.until("an anchor", () => (world.chain.head().anchor?.index ?? 0) > rolledBackTo);

  const kept = [a, b, c].map((site) => stage.crash(site));
  old.forEach((disk, site) => void stage.start(site, disk));
  const rollback = () => asCandidate(stage.process(a).replica())?.rollback;
  stage.until("the rollback is detected", () => rollback() != null);
  stage.run(100);
  assert.equal(rollback()?.anchorIndex, world.chain.head().anchor?.index);
  for (const site of [a, b, c]) {
    assert.notEqual(stage.process(site).replica().leadership?.stage, "active");
  }

  stage.crash(b);
  stage.start(b, kept[b] ?? assert.fail("there is no disk of B"));
  stage.untilWell();
  stage.expectValue(8, [a, b, c]);
}

/** A and B commit a write without C. After a power failure both disks lack it, and know that they have lost data. */
export function damagedQuorum(set: SetStage): void {
  const stage = set(3);
  assert.equal(stage.increment(a, 1), 1);
  const heal = stage.part([c], [a, b]);
  const kept = stage.process(a).disk.entries.length;
  assert.equal(stage.increment(a, 10), 11);
  const [diskOfA, diskOfB, diskOfC] = [stage.crash(a), stage.crash(b), stage.crash(c)];
  const damaged = (disk: Disk, digit: string): Disk => ({
    ...disk,
    entries: disk.entries.slice(0, kept),
    damage: { id: digit.repeat(16), isAccepted: false },
  });
  heal();
  stage.start(a, damaged(diskOfA, "a"));
  stage.start(b, damaged(diskOfB, "b"));
  stage.start(c, diskOfC);
  stage.run(200);
  assert.equal(stage.world.chain.head().coldMandate, 0);

  // B's disk is repaired. A's mark alone stops nothing, and goes once A is normal.
  stage.crash(b);
  stage.start(b, diskOfB);
  stage.untilWell();
  stage.expectValue(11, [a, b, c]);
  stage.until("A's mark is gone", () => stage.process(a).disk.damage === null);
}

/**
 * A is the only member. Its host keeps A1 apart, starts A2, and raises A1's term. B and C join. After a power failure, A
 * comes back with A1's disk.
 */
export function keptFirstProcess(set: SetStage): void {
  const stage = set(1, { siteCount: 3 });
  const { world } = stage;
  assert.equal(stage.increment(a, 1), 1);
  const first = stage.process(a).replica();
  const disk = stage.crash(a);
  const keptDisk = copyDisk(disk);
  leadFurtherMandates(first, keptDisk, 20);
  stage.start(a, disk);
  stage.untilWell();
  for (const host of world.hosts.slice(1)) join(world, host, "kept");
  stage.until("B and C are members", () => world.chain.head().roster.members.length === 3);
  stage.untilWell();
  assert.equal(stage.increment(a, 10), 11);
  assert.ok((keptDisk.entries.at(-1)?.term ?? 0) > stage.process(a).replica().log.last.term);

  stage.crash(a);
  const [diskOfB, diskOfC] = [stage.crash(b), stage.crash(c)];
  stage.start(a, keptDisk);
  stage.start(b, diskOfB);
  stage.start(c, diskOfC);
  stage.untilWell();
  stage.expectValue(11, [a, b, c]);
}

/** Shows a sole member further mandates of itself. It runs outside the world, where the oracle would see a fork. */
function leadFurtherMandates(from: Replica, disk: Disk, count: number): void {
  const view = from.view ?? assert.fail("expected a view");
  let replica = from;
  function take(input: Input): void {
    const taken = step(replica, input);
    replica = taken.replica;
    const writes = taken.effects.flatMap((one) => (one.kind === "persist" ? one.writes : []));
    if (writes.length === 0) return;
    for (const write of writes) applyWrite(disk, write);
    const { index: lastIndex, hash: lastHash } = replica.log.last;
    const promisedTerm = replica.promised?.term ?? term(0);
    take({ kind: "persisted", promisedTerm, lastIndex, lastHash });
  }
  for (let more = 1; more <= count; more += 1) {
    take({ kind: "view", view: { ...view, mandate: mandate(view.mandate + more) } });
  }
}
