/** Snapshots that reach a member with entries beyond them. */
import assert from "node:assert/strict";
import type { SetStage, Stage } from "../stage.ts";
import { blankDisk } from "../world/disk.ts";

const [a, b, c] = [0, 1, 2];

/**
 * Only A and B hold what was committed last. B restarts with an additional entry that nobody else got, so A sends its
 * snapshot. Then A's machine is lost before it has sent the entries that follow. B's disk is the last that holds
 * them.
 */
export function snapshotBeforeSuffix(set: SetStage): void {
  const stage = set(3, { snapshotEvery: 6, retainedEntries: 3 });
  const { network } = stage.world;
  const written = writeUntilSnapshotsDiffer(stage);
  const healC = stage.part([c], [a, b]);
  assert.equal(stage.increment(a, 100), written + 100);
  const committed = stage.process(a).replica().log.last;

  // B leads briefly, and its term-start reaches nobody.
  stage.elect(b);
  stage.until("A promises B", () => hasPromised(stage, a, b));
  const healB = network.cut(b, a);
  stage.until("B holds an entry more", () => stage.process(b).disk.entries.at(-1)?.term === 2);
  const disk = stage.crash(b);

  // A leads again. C promises, and gets no entry.
  stage.elect(a);
  healC();
  stage.until("C promises A", () => hasPromised(stage, c, a));
  network.cut(a, c);
  const isStarting = () => stage.process(a).replica().leadership?.stage === "starting";
  stage.until("A has its promise", isStarting);
  healB();
  const restarted = stage.start(b, disk);
  const sent = stage.process(a).replica().snapshot?.at.index ?? 0;
  assert.ok(sent < committed.index);
  stage.until("B has A's snapshot", () => restarted.disk.snapshot?.at.index === sent);

  stage.crash(a);
  network.heal();
  stage.start(a, blankDisk());
  stage.untilWell();
  stage.expectValue(written + 100, [a, b, c]);
}

/** B catches up with some entries at once. From then on its snapshots are at other indexes than A's. */
function writeUntilSnapshotsDiffer(stage: Stage): number {
  const snapshotAt = (site: number) => stage.process(site).disk.snapshot?.at.index ?? 0;
  let value = 0;
  const writeTo = (last: number) => {
    while (value < last) {
      value += 1;
      assert.equal(stage.increment(a, 1), value);
    }
  };
  writeTo(1);
  const heal = stage.part([b], [a, c]);
  writeTo(5);
  heal();
  const { commitIndex } = stage.process(a).replica();
  stage.until("B catches up", () => stage.process(b).replica().commitIndex >= commitIndex);
  writeTo(9);
  assert.ok(
    snapshotAt(b) > 0 && snapshotAt(a) > snapshotAt(b),
    `${snapshotAt(a)} ${snapshotAt(b)}`,
  );
  return value;
}

/** Whether the site has promised the leader's present term. */
function hasPromised(stage: Stage, site: number, leader: number): boolean {
  const { promised } = stage.process(site).replica();
  const { boot, replica } = stage.process(leader);
  const { leadership } = replica();
  const isNewest = leadership?.mandate === stage.world.chain.head().mandate;
  return isNewest && promised?.term === leadership.term && promised.leaderBootKey === boot.bootKey;
}
