/**
 * Bugs in the core that random seeds found, each replayed as a fixed schedule: seeds change their meaning, schedules
 * do not.
 */

import { expect, test } from "vitest";
import { positionAt } from "../../node/src/consensus/state/log.ts";
import { asCandidate } from "../../node/src/consensus/state/replica.ts";
import { removeAtOnce } from "./schedules/members.ts";
import { setStage } from "./stage.ts";
import { blankDisk } from "./world/disk.ts";
import { endProcess } from "./world/machines.ts";

const [a, b, c] = [0, 1, 2];

// A leader used to cut its log because of promises that came from a stale clone.
test("a restarted leader does not truncate its log until the promises are known to come from valid boots", () => {
  const stage = setStage(3);
  const stale = stage.process(b);
  stale.pause();
  const rejoined = stage.clone(b);
  stage.until("B2 is normal", () => rejoined.replica().status === "normal");
  const heal = stage.part([c], [a, b]);
  expect(stage.increment(a, 5)).toBe(5);

  const disk = stage.crash(a);
  endProcess(stage.world, rejoined);
  heal();
  const restarted = stage.start(a, disk);
  const held = restarted.replica().log.last;
  stale.resume();
  stage.elect(b);
  stage.elect(a);
  const { mandate } = stage.world.chain.head();
  stage.until("A2 has the promises of B1 and C1", () => {
    const candidacy = asCandidate(restarted.replica());
    return candidacy?.mandate === mandate && candidacy.promises.size === 2;
  });
  stage.run(5);
  expect(positionAt(restarted.replica().log, held.index)).toEqual(held);

  endProcess(stage.world, stale);
  stage.start(b, blankDisk());
  stage.untilWell();
  expect(stage.read(c)).toBe(5);
});

// A leader that did not know that a rejoin was committed refused to count the boot that did.
test("a new leader counts the promise of a member whose log is ahead of its own", () => {
  const stage = setStage(3);
  const restarted = stage.start(c, stage.crash(c));
  const holdsRejoin = () => stage.process(b).replica().membership.named.has(restarted.boot.bootKey);
  stage.until("B holds the rejoin of C", holdsRejoin);
  stage.world.network.cut(a, b);
  stage.until("C is normal", () => restarted.replica().status === "normal");
  stage.crash(a);
  stage.elect(b);
  const { mandate } = stage.world.chain.head();
  const leading = () => stage.process(b).replica().leadership;
  stage.until("B is active", () => leading()?.stage === "active", 100);
  expect(leading()?.mandate).toBe(mandate);
});

// A cold start waited for a boot that had died, because a quorum was still connected.
test("a cold start is requested again when one of the boots that it lists ends", () => {
  const stage = setStage(3);
  expect(stage.increment(a, 1)).toBe(1);
  const disks = [a, b, c].map((slot) => stage.crash(slot));
  disks.forEach((disk, slot) => void stage.start(slot, disk));
  const { chain, network } = stage.world;
  stage.until("a cold start", () => chain.head().coldMandate > 0);
  const [{ boot }, named] = [stage.process(a), stage.process(c)];
  const isPromised = () => named.replica().promised?.leaderBootKey === boot.bootKey;
  stage.until("C promises", isPromised);
  const heal = network.cut(a, c);
  stage.until("A starts", () => stage.process(a).replica().leadership?.stage === "starting");
  stage.run(2);
  const disk = stage.crash(c);
  heal();
  stage.start(c, disk);
  stage.untilWell();
  expect(stage.read(b)).toBe(1);
});

// A leader never gave up a term that only a lying endpoint had shown.
test("a leader misled by a lying RPC endpoint serves again once the lie ends", () => {
  const stage = setStage(1);
  expect(stage.increment(a, 1)).toBe(1);
  const endpoint = stage.world.chain.endpoints[a];
  const disk = stage.crash(a);
  if (endpoint) endpoint.lie = (truth) => ({ ...truth, mandate: 4 as typeof truth.mandate });
  const misled = stage.start(a, disk);
  stage.until("it begins to lead", () => misled.replica().leadership?.mandate === 4);
  stage.run(5);
  if (endpoint) endpoint.lie = null;
  stage.untilWell();
  expect(stage.increment(a, 1)).toBe(2);
});

// In a cluster of two, a member whose clone asked to rejoin and died was taken for normal for good.
test("a clone that asks to rejoin and dies does not block a two-member cluster forever", () => {
  const stage = setStage(2);
  expect(stage.increment(a, 1)).toBe(1);
  const clone = stage.clone(b);
  const isLogged = () => stage.process(a).replica().membership.named.has(clone.boot.bootKey);
  stage.until("its rejoin is in the log", isLogged);
  endProcess(stage.world, clone);
  stage.untilWell();
  expect(stage.increment(b, 1)).toBe(2);
});

// Each newer snapshot restarted the transfer, and each repeated ack doubled it.
test("a follower catches up even if the leader takes snapshots faster than it can transfer them", () => {
  const stage = setStage(3, {
    snapshotEvery: 4,
    retainedEntries: 0,
    chunkBytesMax: 40,
    network: { delayMs: 10, jitterMs: 1, loss: 0, duplication: 0.2, ordered: false },
  });
  const heal = stage.part([c], [a, b]);
  for (let count = 1; count <= 40; count += 1) expect(stage.increment(a, 1)).toBe(count);
  heal();
  const target = () => stage.process(a).replica().commitIndex - 4;
  const before = stage.world.queue.count();
  for (let count = 41; count <= 200; count += 1) {
    expect(stage.increment(a, 1)).toBe(count);
    if (stage.process(c).replica().commitIndex >= target()) break;
  }
  expect(stage.process(c).replica().commitIndex).toBeGreaterThanOrEqual(target());
  expect(stage.world.queue.count() - before).toBeLessThan(100_000);
});

// A leader continued to serve after the chain took back the roster that had elected it, and a member that lost its
// disk could not follow it.
test("a member that lost its disk after a reorganisation can follow again", () => {
  const stage = setStage(5);
  const [d, e] = [3, 4];
  const { chain, hosts } = stage.world;
  removeAtOnce(stage, d);
  const { mandate, roster } = chain.head();
  stage.until("A leads the rest", () => {
    const { leadership } = stage.process(a).replica();
    return leadership?.mandate === mandate && leadership.stage === "active";
  });
  // Otherwise E may read the reorganised chain first, and A loses the quorum with which it continues.
  stage.until("E follows A", () => stage.process(e).replica().following?.mandate === mandate);

  chain.reorganise(64, 1);
  removeAtOnce(stage, e);
  const host = hosts[e];
  if (host !== undefined) host.purpose = "leaving";
  expect(chain.head().mandate).toBe(mandate);
  expect(chain.head().roster.hash).not.toBe(roster.hash);
  stage.crash(c);
  stage.start(c, blankDisk());
  stage.run(20);
  expect(stage.process(c).replica().following).toBeNull();
  stage.untilWell();
  expect(stage.increment(c, 1)).toBe(1);
});

// The log of a third member had been compacted, and that member was not normal. Two normal members could not fetch
// the log, and handed over to each other for ever.
test("a member whose log cannot be fetched becomes the leader itself", () => {
  const stage = setStage(5, { snapshotEvery: 2, retainedEntries: 0 });
  const [d, e] = [3, 4];
  const heal = stage.part([c, d], [a, b, e]);
  for (const value of [1, 2, 3, 4, 5, 6]) expect(stage.increment(a, 1)).toBe(value);
  const disk = stage.crash(a);
  for (const slot of [b, e]) stage.crash(slot);
  heal();
  stage.elect(d);
  stage.elect(c);
  stage.start(a, disk);
  for (const slot of [b, e]) stage.start(slot, blankDisk());
  stage.untilWell();
  expect(stage.read(d)).toBe(6);
});
