/** Members that forgot what they promised, and boots that others have replaced. */
import assert from "node:assert/strict";
import type { SetStage } from "../stage.ts";
import { blankDisk } from "../world/disk.ts";
import { endProcess } from "../world/machines.ts";

const [a, b, c] = [0, 1, 2];

/**
 * A1 has the promises of its term, and is paused. Its clone leads in a later term, and then both run. As A1 hears
 * nobody, it makes the contract name B leader: once, and never again.
 */
export function twoBootsOfOneLeader(set: SetStage): void {
  const stage = set(3);
  assert.equal(stage.increment(a, 1), 1);
  stage.elect(b);
  stage.untilActive(stage.process(b));
  stage.elect(a);
  const { mandate } = stage.world.chain.head();
  const first = stage.process(a);
  stage.until("A1 asks for promises", () => first.replica().leadership?.mandate === mandate);
  first.pause();
  const { bootKey } = first.boot;
  const promised = (site: number) =>
    stage.process(site).replica().promised?.leaderBootKey === bootKey;
  stage.until("B and C promise", () => promised(b) && promised(c));
  stage.run(3);
  const second = stage.clone(a);
  stage.untilActive(second);
  first.resume();
  stage.run(500);
  assert.ok(stage.world.chain.head().mandate <= mandate + 1);
  assert.equal(stage.increment(b, 1), 2);
  endProcess(stage.world, first);
  stage.untilWell();
  stage.expectValue(2, [a, b, c]);
}

/** B forgot what it and A committed. C never knew it, and must not lead with B's promise. */
export function forgetfulPromise(set: SetStage): void {
  const stage = set(3);
  const heal = stage.part([c], [a, b]);
  assert.equal(stage.increment(a, 5), 5);
  stage.crash(b);
  stage.part([a], [b, c]);
  heal();
  stage.start(b, blankDisk());
  stage.elect(c);
  stage.run(50);
  assert.notEqual(stage.process(c).replica().leadership?.stage, "active");
  stage.world.network.heal();
  stage.untilWell();
  stage.expectValue(5, [a, b, c]);
}

/** B1 was replaced, and C knows it. B1's promise must not lead to the loss of what A and B2 committed. */
export function replacedBootPromises(set: SetStage): void {
  const stage = set(3);
  const older = stage.process(b);
  older.pause();
  const rejoined = stage.clone(b);
  const { bootKey } = rejoined.boot;
  stage.until("B2 is normal", () => rejoined.replica().status === "normal");
  stage.until("C holds its rejoin", () => stage.process(c).replica().membership.named.has(bootKey));
  const heal = stage.part([c], [a, b]);
  assert.equal(stage.increment(a, 5), 5);
  const disk = stage.crash(b);
  stage.part([a], [b, c]);
  heal();
  older.resume();
  stage.elect(c);
  stage.run(50);
  assert.notEqual(stage.process(c).replica().leadership?.stage, "active");
  endProcess(stage.world, older);
  stage.start(b, disk);
  stage.world.network.heal();
  stage.untilWell();
  stage.expectValue(5, [a, b, c]);
}
