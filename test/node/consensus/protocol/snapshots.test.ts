/** protocol.md, section 6. */
import { expect, test } from "vitest";
import { emptyFrontier, extend } from "../../../../node/src/consensus/checkpoints/merkle.ts";
import type { SnapshotChunk } from "../../../../node/src/consensus/message.ts";
import { entryOverheadBytes } from "../../../../node/src/consensus/replication/lag.ts";
import { mandate, term } from "../../../../node/src/consensus/state/ids.ts";
import { origin, positionAt } from "../../../../node/src/consensus/state/log.ts";
import { membershipAfter, noMembership } from "../../../../node/src/consensus/state/membership.ts";
import { asLeader, boot } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { sha256Tree } from "../../../../node/src/storage/digest.ts";
import { a, b, c } from "../boots.ts";
import {
  command,
  findEffects,
  findMessages,
  lastPosition,
  makeAck,
  makeAppend,
  makeBoot,
  makeEntries,
  makeRoster,
  makeSetup,
  makeView,
  propose,
  receive,
  registered,
  termStart,
} from "../support.ts";
import { createServingCluster } from "./cluster.ts";

const roster = makeRoster([a, b, c]);
const view = makeView(roster, 1, a);
const state = Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8, 9, 10);
const captured = (index: number, bytes = state) =>
  ({ kind: "state-captured", index, state: bytes }) as const;

test("6.1 a snapshot replaces the entries up to its index, except for a tail", () => {
  const cluster = createServingCluster([a, b, c], { retainedEntries: 2 });
  cluster.take(a, propose(1, 2, 3, 4));
  cluster.deliver();
  const { log } = cluster.replica(a);
  const effects = cluster.take(a, captured(4));
  const { snapshot, log: compacted } = cluster.replica(a);
  expect(snapshot).toMatchObject({ at: lastPosition(log.sharedEntries.slice(0, 4)), state });
  expect(compacted.before.index).toBe(2);
  expect(compacted.sharedEntries).toEqual(log.sharedEntries.slice(2));
  expect(findEffects(effects, "persist")).toEqual([
    { kind: "persist", writes: [{ kind: "snapshot", snapshot, keepAfter: 2 }] },
  ]);
});

test("6.1 fewer entries are retained after a snapshot if the entries are large", () => {
  const cluster = createServingCluster([a, b, c], { retainedEntries: 100 });
  const payload = new Uint8Array(30 * 1_024 * 1_024);
  const commands = [1, 2, 3, 4].map((ticket) => ({ ticket, payload }));
  cluster.take(a, { kind: "propose", wallMs: 0, commands });
  cluster.deliver();
  cluster.take(a, captured(5));
  expect(cluster.replica(a).log.before.index).toBe(3);
});

test("6.1 a replica restarts from its snapshot and the entries after it", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.take(a, propose(1, 2, 3));
  cluster.deliver();
  cluster.take(a, captured(3));
  const { log, snapshot } = cluster.replica(a);
  const again = boot(makeSetup(makeBoot(0, 2)), cluster.crash(a), 0);
  expect(again.snapshot).toEqual(snapshot);
  expect(again.log).toMatchObject({ before: snapshot?.at, last: log.last });
});

test("6.1 a snapshot never covers uncommitted entries, and never replaces a newer one", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.cut(b, c);
  cluster.take(a, propose(1));
  expect(cluster.take(a, captured(2))).toEqual([]);
  cluster.mend(b, c);
  cluster.pass(100);
  cluster.take(a, captured(2));
  expect(cluster.take(a, captured(1))).toEqual([]);
  expect(cluster.replica(a).snapshot?.at.index).toBe(2);
});

test("6.1 a follower that lags a little gets retained entries instead of a snapshot", () => {
  const cluster = createServingCluster([a, b, c], { retainedEntries: 3 });
  cluster.cut(c);
  cluster.take(a, propose(1, 2, 3));
  cluster.deliver();
  cluster.take(a, captured(4));
  cluster.mend(c);
  cluster.pass(200);
  expect(cluster.replica(c).commitIndex).toBe(4);
  expect(cluster.replica(c).snapshot).toBeNull();
});

test("6.1 the runtime may shorten the tail", () => {
  const cluster = createServingCluster([a, b, c], { retainedEntries: 100 });
  cluster.take(a, propose(1, 2, 3));
  cluster.deliver();
  cluster.take(a, { ...captured(4), tailBytesMax: 0 });
  expect(cluster.replica(a).log.before.index).toBe(4);
});

test("6.1 erased entries and earlier snapshots are not kept for a follower, which still catches up", () => {
  const cluster = createServingCluster([a, b, c], { retainedEntries: 0 });
  cluster.cut(c);
  cluster.take(a, propose(1, 2, 3, 4));
  cluster.deliver();
  cluster.take(a, captured(3));
  cluster.take(
    a,
    receive(c, { kind: "reject", term: term(1), status: "normal", hint: 1, round: 0 }),
  );
  cluster.take(a, { ...captured(5), erasedIndex: 4 });
  expect(cluster.replica(a).log.before.index).toBe(4);
  const offer = asLeader(cluster.replica(a))?.progress.get(c.bootKey)?.transfer;
  expect(offer?.snapshot.at.index).toBe(5);
  cluster.mend(c);
  cluster.pass(2 * cluster.replica(a).setup.suspectAfterMs);
  expect(cluster.replica(c).snapshot?.at.index).toBe(5);
});

test("6.2 a follower whose next entry was compacted gets one complete snapshot, and then the later entries", () => {
  const cluster = createServingCluster([a, b, c], { retainedEntries: 0, chunkBytesMax: 4 });
  cluster.cut(c);
  cluster.take(a, propose(1, 2));
  cluster.deliver();
  cluster.take(a, captured(3));
  const reject = {
    kind: "reject",
    term: term(1),
    status: "normal",
    hint: 1,
    round: 0,
  } as const;
  const chunks: SnapshotChunk[] = [];
  const noteChunks = (effects: ReturnType<typeof cluster.take>) => {
    chunks.push(...findMessages(effects, "snapshot-chunk", c));
    return effects;
  };
  noteChunks(cluster.take(a, receive(c, reject)));
  cluster.take(a, propose(3));
  cluster.deliver();
  cluster.take(a, captured(4, Uint8Array.of(99)));
  for (const offset of [4, 8, 10]) {
    const atIndex = chunks[0]?.at.index ?? 0;
    const ack = { kind: "snapshot-ack", term: term(1), atIndex, offset } as const;
    noteChunks(cluster.take(a, receive(c, ack)));
  }
  expect(chunks.map(({ at, offset }) => [at.index, offset])).toEqual([
    [3, 0],
    [3, 4],
    [3, 8],
  ]);
  expect(Buffer.concat(chunks.map(({ bytes }) => bytes))).toEqual(Buffer.from(state));
  const at = chunks[0]?.at;
  if (at === undefined) throw new Error("expected a chunk");
  const tail = findMessages(cluster.take(a, receive(c, makeAck(1, at))), "append", c);
  expect(tail).toMatchObject([{ previous: at, entries: [{ index: 4 }] }]);
});

test("6.2 a repeated ack starts no second stream of chunks", () => {
  const cluster = createServingCluster([a, b, c], { retainedEntries: 0, chunkBytesMax: 4 });
  cluster.cut(c);
  cluster.take(a, propose(1));
  cluster.deliver();
  cluster.take(a, captured(2));
  cluster.take(
    a,
    receive(c, { kind: "reject", term: term(1), status: "normal", hint: 1, round: 0 }),
  );
  const ack = receive(c, { kind: "snapshot-ack", term: term(1), atIndex: 2, offset: 4 });
  expect(findMessages(cluster.take(a, ack), "snapshot-chunk", c)).toHaveLength(1);
  expect(findMessages(cluster.take(a, ack), "snapshot-chunk", c)).toEqual([]);
});

test("6.2 a stalled transfer restarts with the same snapshot", () => {
  const cluster = createServingCluster([a, b, c], { retainedEntries: 0, chunkBytesMax: 4 });
  cluster.cut(c);
  cluster.take(a, propose(1));
  cluster.deliver();
  cluster.take(a, captured(2));
  cluster.take(
    a,
    receive(c, { kind: "reject", term: term(1), status: "normal", hint: 1, round: 0 }),
  );
  cluster.take(a, propose(2));
  cluster.deliver();
  cluster.take(a, captured(3, Uint8Array.of(99)));
  cluster.forget();
  cluster.pass(1_100);
  const chunks = findMessages(cluster.effects(a), "snapshot-chunk", c);
  expect(chunks.map(({ at, offset }) => [at.index, offset])).toEqual([[2, 0]]);
});

test("6.2 a newer snapshot is offered once the entries after the current one are gone", () => {
  const cluster = createServingCluster([a, b, c], { retainedEntries: 0, retainedBytesMax: 1 });
  cluster.cut(c);
  cluster.take(a, propose(1));
  cluster.deliver();
  cluster.take(a, captured(2));
  cluster.take(
    a,
    receive(c, { kind: "reject", term: term(1), status: "normal", hint: 1, round: 0 }),
  );
  cluster.take(a, propose(2));
  cluster.deliver();
  cluster.take(a, captured(3));
  cluster.forget();
  cluster.pass(1_100);
  expect(findMessages(cluster.effects(a), "snapshot-chunk", c)).toMatchObject([
    { at: { index: 3 } },
  ]);
});

test("6.2 a leader retains its log for a follower that is catching up, for as long as that makes progress", () => {
  const cluster = createServingCluster([a, b, c], {
    retainedEntries: 0,
    batchesInFlightMax: 1,
    batchBytesMax: 1,
  });
  cluster.cut(c);
  for (let byte = 0; byte < 60; byte += 1) cluster.take(a, propose(byte));
  cluster.deliver();
  const logBeginsAfter = (matchIndexes: readonly number[]) => {
    for (const index of matchIndexes) {
      cluster.pass(500);
      cluster.take(a, receive(c, makeAck(1, positionAt(cluster.replica(a).log, index) ?? origin)));
    }
    cluster.take(a, captured(cluster.replica(a).commitIndex));
    return cluster.replica(a).log.before.index;
  };
  expect(logBeginsAfter(Array.from({ length: 40 }, (_, at) => at + 2))).toBe(41);
  expect(logBeginsAfter(Array(21).fill(41))).toBe(cluster.replica(a).commitIndex);
});

test("6.2 a leader retains its log only for a limited time for a transfer that never ends", () => {
  const cluster = createServingCluster([a, b, c], { retainedEntries: 0, chunkBytesMax: 4 });
  cluster.cut(c);
  cluster.take(a, propose(1));
  cluster.deliver();
  cluster.take(a, captured(2));
  // C responds to each heartbeat, but never accepts a chunk.
  const reject = receive(c, {
    kind: "reject",
    term: term(1),
    status: "normal",
    hint: 1,
    round: 0,
  });
  cluster.take(a, reject);
  const logBeginsAfter = (ms: number) => {
    for (let passedMs = 0; passedMs < ms; passedMs += 500) {
      cluster.pass(500);
      cluster.take(a, reject);
    }
    cluster.take(a, propose(2));
    cluster.deliver();
    cluster.take(a, captured(cluster.replica(a).commitIndex));
    return cluster.replica(a).log.before.index;
  };
  expect(logBeginsAfter(30_000)).toBe(2);
  expect(logBeginsAfter(5_000)).toBeGreaterThan(2);
  cluster.mend(c);
  cluster.pass(1_500);
  expect(cluster.replica(c).commitIndex).toBe(cluster.replica(a).commitIndex);
});

test("6.2 a leader retains the entries that a follower needs after a snapshot, even if it takes newer ones", () => {
  const cluster = createServingCluster([a, b, c], { retainedEntries: 0 });
  cluster.cut(c);
  cluster.take(a, propose(1));
  cluster.deliver();
  cluster.take(a, captured(2));
  cluster.take(
    a,
    receive(c, { kind: "reject", term: term(1), status: "normal", hint: 1, round: 0 }),
  );
  const at = cluster.replica(a).snapshot?.at ?? lastPosition([]);
  cluster.take(a, propose(2, 3));
  cluster.deliver();
  cluster.take(a, receive(c, makeAck(1, at)));
  cluster.take(a, captured(4));
  expect(cluster.replica(a).log.before.index).toBe(at.index);
  cluster.take(a, receive(c, makeAck(1, cluster.replica(a).log.last)));
  cluster.take(a, propose(4));
  cluster.deliver();
  cluster.take(a, captured(5));
  expect(cluster.replica(a).log.before.index).toBe(4);
});

test.each([
  { entryMiB: 64, keptAfter: 2 },
  { entryMiB: 65, keptAfter: 4 },
])(
  "6.2 a leader retains at most 128 MiB of log for a follower that is receiving a snapshot: two entries of $entryMiB MiB",
  ({ entryMiB, keptAfter }) => {
    const cluster = createServingCluster([a, b, c], { retainedEntries: 0 });
    cluster.cut(c);
    cluster.take(a, propose(1));
    cluster.deliver();
    cluster.take(a, captured(2));
    cluster.take(
      a,
      receive(c, { kind: "reject", term: term(1), status: "normal", hint: 1, round: 0 }),
    );
    cluster.take(a, propose(2, 3));
    cluster.deliver();
    const leader = cluster.replica(a);
    const bytes = new Uint8Array(entryMiB * 2 ** 20 - entryOverheadBytes);
    const log = {
      ...leader.log,
      sharedEntries: leader.log.sharedEntries.map((entry) => ({ ...entry, bytes })),
    };
    expect(step({ ...leader, log }, captured(4)).replica.log.before.index).toBe(keptAfter);
  },
);

test("6.2 a lagging follower catches up from a snapshot in chunks", () => {
  const cluster = createServingCluster([a, b, c], { retainedEntries: 0, chunkBytesMax: 3 });
  cluster.cut(c);
  cluster.take(a, propose(1, 2));
  cluster.deliver();
  cluster.take(a, captured(3));
  cluster.take(a, propose(3));
  cluster.mend(c);
  cluster.pass(300);
  expect(findEffects(cluster.effects(c), "restore")).toMatchObject([{ snapshot: { state } }]);
  expect(cluster.replica(c).commitIndex).toBe(4);
});

const entries = makeEntries([
  [1, termStart(roster)],
  [1, command(1)],
  [1, command(2)],
  [1, command(3)],
]);
const base = entries.slice(0, 2);
const chunk: SnapshotChunk = {
  kind: "snapshot-chunk",
  term: term(1),
  mandate: mandate(1),
  rosterHash: roster.hash,
  at: lastPosition(base),
  membership: membershipAfter(noMembership, base),
  tree: extend(
    emptyFrontier,
    base.map(({ hash }) => hash),
    sha256Tree,
  ),
  offset: 0,
  totalBytes: state.length,
  bytes: state,
};

test("6.3 an installed snapshot keeps a suffix of the log that continues it", () => {
  const follower = registered(b, view, [a]);
  const holding = step(follower, receive(a, makeAppend(view, { entries }))).replica;
  const { replica, effects } = step(holding, receive(a, chunk));
  expect(replica.log).toMatchObject({ before: chunk.at, last: lastPosition(entries) });
  expect(replica.commitIndex).toBe(2);
  const { snapshot } = replica;
  // No write takes the suffix from the disk, so no crash can lose it.
  expect(findEffects(effects, "persist")).toEqual([
    { kind: "persist", writes: [{ kind: "snapshot", snapshot, keepAfter: 2 }] },
  ]);
});

test("6.3 an installed snapshot drops entries that do not continue it", () => {
  const others = makeEntries([
    [1, termStart(roster)],
    [1, command(7)],
    [1, command(8)],
  ]);
  const follower = registered(b, view, [a]);
  const holding = step(follower, receive(a, makeAppend(view, { entries: others }))).replica;
  const { replica, effects } = step(holding, receive(a, chunk));
  expect(replica.log).toMatchObject({ before: chunk.at, last: chunk.at });
  expect(findEffects(effects, "persist").flatMap(({ writes }) => writes)).toEqual([
    { kind: "install", snapshot: replica.snapshot },
  ]);
});

test("6.3 a snapshot of entries that are already committed is not installed", () => {
  const follower = registered(b, view, [a]);
  const append = makeAppend(view, { entries, commitIndex: 3 });
  const { effects } = step(step(follower, receive(a, append)).replica, receive(a, chunk));
  expect(findEffects(effects, "persist")).toEqual([]);
  expect(findEffects(effects, "restore")).toEqual([]);
  expect(findMessages(effects, "ack", a)).toMatchObject([{ matchIndex: 2 }]);
});

test("7.6 a boot halts when a snapshot shows that it was replaced", () => {
  const other = makeBoot(1, 2);
  const rejoin = { kind: "rejoin", member: other.member, bootKey: other.bootKey } as const;
  const [start, named] = makeEntries([
    [1, termStart(roster)],
    [1, rejoin],
  ]);
  if (start === undefined || named === undefined) throw new Error("expected two entries");
  const follower = registered(b, view, [a]);
  const holding = step(follower, receive(a, makeAppend(view, { entries: [start] }))).replica;
  const renamed = {
    ...chunk,
    at: lastPosition([named]),
    membership: membershipAfter(noMembership, [start, named]),
  };
  const { effects } = step(holding, receive(a, renamed));
  expect(findEffects(effects, "halt")).toMatchObject([{ reason: "replaced" }]);
});

test("8.1 a snapshot chunk does not show that its leader is active, only an append does", () => {
  const follower = registered(b, view, [a]);
  const first = step(follower, receive(a, chunk)).replica;
  expect(first.following).toMatchObject({ leader: a, active: false });
  const heartbeat = makeAppend(view, { previous: chunk.at, active: true });
  const second = step(step(first, receive(a, heartbeat)).replica, receive(a, chunk)).replica;
  expect(second.following).toMatchObject({ leader: a, active: true });
});

const ownState = Uint8Array.of(42);

/** The follower `c` has been offered a snapshot that names files. */
function offerFiles() {
  const cluster = createServingCluster([a, b, c], {
    retainedEntries: 0,
    referencesFiles: () => true,
  });
  cluster.cut(c);
  cluster.take(a, propose(1, 2));
  cluster.deliver();
  cluster.take(a, captured(3));
  const reject = { kind: "reject", term: term(1), status: "normal", hint: 1, round: 0 } as const;
  const [chunk] = findMessages(cluster.take(a, receive(c, reject)), "snapshot-chunk", c);
  if (chunk === undefined) throw new Error("expected a chunk");
  const effects = cluster.take(c, receive(a, chunk));
  const [fetching] = findEffects(effects, "fetch-files");
  if (fetching === undefined) throw new Error("expected the files to be fetched");
  const report = (isWhole: boolean, of = fetching.state) =>
    cluster.take(c, { kind: "files-fetched", state: of, ownState: isWhole ? ownState : null });
  return { cluster, chunk, effects, report };
}

test("6.4 a snapshot is installed and confirmed only when its files have arrived", () => {
  const { cluster, chunk, effects, report } = offerFiles();
  const early = [...effects, ...cluster.take(c, receive(a, chunk)), ...report(true, state)];
  expect([...findEffects(early, "restore"), ...findMessages(early, "ack", a)]).toEqual([]);
  const done = report(true);
  expect(findEffects(done, "restore")).toMatchObject([
    { snapshot: { at: { index: 3 }, state: ownState } },
  ]);
  expect(findMessages(done, "ack", a)).toMatchObject([{ matchIndex: 3 }]);
});

test("6.4 snapshot files that did not arrive are fetched again when the snapshot is next offered", () => {
  const { cluster, chunk, report } = offerFiles();
  expect([...report(false), ...report(true)]).toEqual([]);
  expect(findEffects(cluster.take(c, receive(a, chunk)), "fetch-files")).toHaveLength(1);
});

test("6.4 a snapshot is not installed if its leader was replaced while the files arrived", () => {
  const { cluster, report } = offerFiles();
  cluster.take(c, { kind: "view", view: makeView(roster, 2, b) });
  const claim = { term: term(2), mandate: mandate(2), rosterHash: roster.hash };
  cluster.take(c, receive(b, { kind: "prepare", ...claim }));
  expect(findEffects(report(true), "restore")).toEqual([]);
});

test("6.1 a snapshot replaces an earlier snapshot of the same index", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.take(a, propose(1));
  cluster.deliver();
  cluster.take(a, captured(2));
  expect(findEffects(cluster.take(a, captured(2, Uint8Array.of(7))), "persist")).toHaveLength(1);
  expect(cluster.replica(a).snapshot?.state).toEqual(Uint8Array.of(7));
});
