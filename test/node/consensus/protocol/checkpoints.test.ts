/** protocol.md, 12.1 to 12.3: checkpoints in the log. */
import { expect, test } from "vitest";
import type { Checkpoint } from "../../../../node/src/consensus/checkpoints/checkpoint.ts";
import { hash } from "../../../../node/src/consensus/state/ids.ts";
import { a, b, c } from "../boots.ts";
import {
  findMessages,
  hashGenesis,
  makePromise,
  makeRoster,
  makeView,
  propose,
  receive,
  treeHead,
} from "../support.ts";
import { type Cluster, createServingCluster } from "./cluster.ts";

const roster = makeRoster([a, b, c]);
const stateHash = hash("5e".repeat(32));
const getEntryKinds = (cluster: Cluster) =>
  cluster.replica(a).log.sharedEntries.map(({ body }) => body.kind);
const countMarks = (cluster: Cluster) =>
  getEntryKinds(cluster).filter((kind) => kind === "mark").length;
const hashed = (index: number) => ({ kind: "state-hashed", index, stateHash }) as const;

test("12.1 the leader appends a checkpoint mark after CHECKPOINT_EVERY entries", () => {
  const cluster = createServingCluster([a, b, c], { checkpointEvery: 3 });
  cluster.take(a, propose(1));
  cluster.pass(300);
  expect(countMarks(cluster)).toBe(0);
  cluster.take(a, propose(2));
  cluster.pass(100);
  expect(getEntryKinds(cluster)).toEqual(["term-start", "command", "command", "mark"]);
});

test("12.1 under load, checkpoint marks are at least a quarter of a second apart", () => {
  const cluster = createServingCluster([a, b, c], { checkpointEvery: 3 });
  const marksAt = [];
  for (let nowMs = 100; nowMs <= 2_000; nowMs += 100) {
    const before = countMarks(cluster);
    cluster.take(a, propose(1, 2, 3, 4, 5));
    cluster.pass(100);
    cluster.take(a, hashed(getLastMarkIndex(cluster)));
    if (countMarks(cluster) > before) marksAt.push(nowMs);
  }
  expect(marksAt).toEqual([300, 600, 900, 1_200, 1_500, 1_800]);
});

test("12.1 the leader appends a checkpoint mark CHECKPOINT_MS after the first entry that follows the last checkpoint", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.pass(5_000);
  expect(countMarks(cluster)).toBe(1);
  cluster.take(a, hashed(2));
  cluster.pass(3_000);
  cluster.take(a, propose(1));
  cluster.pass(2_500);
  cluster.take(a, propose(2));
  cluster.pass(2_400);
  expect(countMarks(cluster)).toBe(1);
  cluster.pass(100);
  expect(countMarks(cluster)).toBe(2);
});

test("12.1 no checkpoint mark is appended while there are no new entries", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.pass(5_000);
  cluster.take(a, hashed(2));
  cluster.pass(100);
  const kinds = getEntryKinds(cluster);
  expect(kinds).toEqual(["term-start", "mark", "checkpoint"]);
  cluster.pass(20_000);
  expect(getEntryKinds(cluster)).toEqual(kinds);
});

test("12.1 only the active leader appends checkpoint marks", () => {
  const cluster = createServingCluster([a, b, c], { checkpointEvery: 1 });
  cluster.cut(a);
  cluster.pass(500);
  expect(cluster.replica(b).log.last.index).toBe(1);
});

test("12.1 a leader whose term-start entry is not committed appends no checkpoint mark", () => {
  const second = makeView(roster, 2, a);
  const cluster = createServingCluster([a, b, c], { checkpointEvery: 1 });
  cluster.cut(b, c);
  cluster.show(second);
  const { last } = cluster.replica(b).log;
  cluster.take(a, receive(b, makePromise(second, { last, commitIndex: 1 })));
  cluster.pass(500);
  expect(getEntryKinds(cluster)).toEqual(["term-start", "term-start"]);
});

/** A cluster with a mark at index 3, which all members have applied. */
function marked(): Cluster {
  const cluster = createServingCluster([a, b, c], { checkpointEvery: 2 });
  cluster.take(a, propose(1));
  cluster.pass(300);
  expect(getEntryKinds(cluster)).toEqual(["term-start", "command", "mark"]);
  cluster.forget();
  return cluster;
}

const getLastCheckpoint = (cluster: Cluster): Checkpoint => {
  const body = cluster.replica(a).log.sharedEntries.at(-1)?.body;
  if (body?.kind !== "checkpoint") throw new Error(`expected a checkpoint, got ${body?.kind}`);
  return body.checkpoint;
};
const getLastMarkIndex = (cluster: Cluster): number =>
  cluster.replica(a).log.sharedEntries.findLast(({ body }) => body.kind === "mark")?.index ?? 0;

test("12.2 the leader appends the checkpoint entry once it has hashed its state at the mark's index", () => {
  const cluster = marked();
  cluster.take(a, propose(2));
  cluster.deliver();
  cluster.take(b, hashed(3));
  cluster.take(a, hashed(2));
  cluster.pass(100);
  expect(getEntryKinds(cluster)).toHaveLength(4);
  cluster.take(a, hashed(3));
  cluster.pass(100);
  expect(getLastCheckpoint(cluster)).toMatchObject({
    beginning: hashGenesis(roster),
    index: 3,
    stateHash,
  });
});

test("12.2 mark and checkpoint entries are replicated together with the next commands", () => {
  const cluster = marked();
  const sentWith = (...payloads: readonly number[]) =>
    findMessages(cluster.take(a, propose(...payloads)), "append", b).map(({ entries }) =>
      entries.map(({ body }) => body.kind),
    );
  cluster.take(a, hashed(3));
  expect(sentWith(1)).toEqual([["command", "checkpoint"]]);
  cluster.pass(300);
  expect(sentWith(2)).toEqual([["command"]]);
  expect(sentWith(3)).toEqual([["command", "mark"]]);
});

test("12.2 only one checkpoint entry is appended for each mark entry", () => {
  const cluster = marked();
  cluster.take(a, hashed(3));
  cluster.pass(100);
  const { last } = cluster.replica(a).log;
  cluster.take(a, hashed(3));
  cluster.pass(100);
  expect(cluster.replica(a).log.last).toEqual(last);
});

test("12.2 a leader appends the checkpoint for a mark entry of the previous leader", () => {
  const cluster = marked();
  cluster.take(b, hashed(3));
  cluster.show(makeView(roster, 2, b));
  cluster.pass(200);
  const bodies = cluster.replica(b).log.sharedEntries.map(({ body }) => body);
  expect(bodies).toContainEqual(
    expect.objectContaining({ checkpoint: expect.objectContaining({ index: 3, stateHash }) }),
  );
});

test.each([2, 3, 5, 8])(
  "12.3 a checkpoint's log root is the RFC 9162 tree head up to its mark entry, after %i entries",
  (every) => {
    const cluster = createServingCluster([a, b, c], { checkpointEvery: every });
    for (const round of [1, 2]) {
      for (let byte = 1; byte <= every; byte += 1) cluster.take(a, propose(byte));
      cluster.pass(300);
      const index = getLastMarkIndex(cluster);
      expect(countMarks(cluster)).toBe(round);
      cluster.take(a, propose(9), hashed(index));
      cluster.pass(100);
      const hashes = cluster.replica(a).log.sharedEntries.map((entry) => entry.hash);
      expect(getLastCheckpoint(cluster)).toMatchObject({
        index,
        logRoot: treeHead(hashes.slice(0, index)),
      });
    }
  },
);

test("a requested checkpoint gets one mark at once, however often it is requested", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.take(a, propose(1));
  const request = { kind: "checkpoint-requested", index: 2 } as const;
  for (const boot of [b, a, a]) cluster.take(boot, request);
  expect(getEntryKinds(cluster)).toEqual(["term-start", "command", "mark"]);
  cluster.pass(100);
  for (const input of [hashed(3), request, propose(2), request]) cluster.take(a, input);
  expect(getEntryKinds(cluster).slice(3)).toEqual(["checkpoint", "command"]);
});
