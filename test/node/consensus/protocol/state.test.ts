/**
 * protocol.md, section 3: what is stored, and how the log is made. validBoots.test.ts tests which boot of a member is valid.
 */
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { emptyFrontier, extend } from "../../../../node/src/consensus/checkpoints/merkle.ts";
import { type Body, makeEntry, readEntry } from "../../../../node/src/consensus/state/entry.ts";
import { hash, noHash, term } from "../../../../node/src/consensus/state/ids.ts";
import { validBoot } from "../../../../node/src/consensus/state/membership.ts";
import { asLeader, boot } from "../../../../node/src/consensus/state/replica.ts";
import { sha256Tree } from "../../../../node/src/storage/digest.ts";
import { a, b, c } from "../boots.ts";
import {
  command,
  emptyDisk,
  findEffects,
  findMessages,
  makeBoot,
  makeRoster,
  makeSetup,
  makeView,
  propose,
  sha256,
  termStart,
} from "../support.ts";
import { createCluster, createServingCluster } from "./cluster.ts";

const roster = makeRoster([a, b, c]);

test("3.1 a promise is not sent before it is durable", () => {
  const cluster = createCluster([a, b, c]);
  cluster.cut(c);
  cluster.holdDisk(b);
  cluster.show(makeView(roster, 1, a));
  cluster.deliver();
  expect(cluster.replica(b).promised?.term).toBe(1);
  expect(cluster.replica(a).leadership?.stage).toBe("gathering");
  cluster.releaseDisk(b);
  cluster.deliver();
  expect(cluster.replica(a).leadership?.stage).toBe("active");
});

test("3.1 an ack is not sent before its entries are durable", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.cut(c);
  cluster.holdDisk(b);
  cluster.take(a, propose(1));
  cluster.deliver();
  expect(cluster.replica(b).log.last.index).toBe(2);
  expect(cluster.replica(a).commitIndex).toBe(1);
  cluster.releaseDisk(b);
  cluster.deliver();
  expect(cluster.replica(a).commitIndex).toBe(2);
});

test("3.1 a snapshot is not acknowledged before it is durable", () => {
  const cluster = createServingCluster([a, b, c], { retainedEntries: 0 });
  cluster.cut(c);
  cluster.take(a, propose(1, 2));
  cluster.deliver();
  cluster.take(a, { kind: "state-captured", index: 3, state: Uint8Array.of(7) });
  cluster.mend(c);
  cluster.holdDisk(c);
  const getMatchIndex = () => asLeader(cluster.replica(a))?.progress.get(c.bootKey)?.matchIndex;
  cluster.pass(100);
  expect(cluster.replica(c).snapshot?.at.index).toBe(3);
  expect(getMatchIndex()).toBe(1);
  cluster.releaseDisk(c);
  cluster.deliver();
  expect(getMatchIndex()).toBe(3);
});

test("3.1 only the promised term, the log and the snapshot survive a restart", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.take(a, propose(1, 2));
  cluster.deliver();
  cluster.take(a, { kind: "state-captured", index: 2, state: Uint8Array.of(7) });
  const { promised, snapshot, log } = cluster.replica(a);
  const again = boot(makeSetup(makeBoot(0, 2)), cluster.crash(a), 0);
  expect(again).toMatchObject({ promised, snapshot, log: { last: log.last } });
  const volatileState = {
    status: "recovering",
    view: null,
    following: null,
    leadership: null,
  } as const;
  expect(again).toMatchObject({ ...volatileState, registered: false, commitIndex: 2 });
  expect(again.peers.size).toBe(0);
});

const checkpoint = { beginning: noHash, index: 1, logRoot: noHash, stateHash: noHash };
const bodies: readonly Body[] = [
  termStart(roster, { cold: true }),
  { kind: "rejoin", ...makeBoot(1, 2) },
  command(1, 2, 3),
  { kind: "mark" },
  { kind: "checkpoint", checkpoint },
];

test.each(bodies)(
  "3.2 the hash of a $kind entry covers the previous entry's hash and its own bytes",
  (body) => {
    const previous = hash("5a".repeat(32));
    const draft = { index: 7, term: term(3), timeMs: 1_000 };
    const entry = makeEntry(draft, body, previous, sha256);
    const both = Buffer.concat([Buffer.from(previous, "hex"), entry.bytes]);
    expect(entry.hash).toBe(createHash("sha256").update(both).digest("hex"));
    expect(readEntry(entry.bytes, previous, sha256)).toEqual(entry);
  },
);

test("3.2 the bytes that are hashed are the bytes that are sent and stored", () => {
  const cluster = createServingCluster([a, b, c]);
  const effects = cluster.take(a, propose(9));
  const [sent] = findMessages(effects, "append", b);
  const [write] = findEffects(effects, "persist")[0]?.writes ?? [];
  const own = cluster.replica(a).log.sharedEntries.at(-1);
  expect(sent?.entries).toEqual([own]);
  expect(write).toEqual({ kind: "entries", after: 1, entries: [own] });
  expect(own?.hash).toBe(sha256(sent?.previous.hash ?? noHash, own?.bytes ?? new Uint8Array()));
});

test("3.6 a snapshot includes the valid boots, and the Merkle tree of the entries that it replaces", () => {
  const cluster = createServingCluster([a, b, c], { retainedEntries: 0 });
  const again = makeBoot(1, 2);
  cluster.start(again, cluster.crash(b));
  cluster.deliver();
  const { commitIndex, log } = cluster.replica(a);
  expect(log.sharedEntries.at(-1)?.body).toEqual({ kind: "rejoin", ...again });
  const hashes = log.sharedEntries.map((entry) => entry.hash);
  cluster.take(a, { kind: "state-captured", index: commitIndex, state: Uint8Array.of(7) });

  const { snapshot } = cluster.replica(a);
  expect(snapshot?.tree).toEqual(extend(emptyFrontier, hashes, sha256Tree));
  const fresh = boot(makeSetup(c), { ...emptyDisk, snapshot: snapshot ?? null }, 0);
  expect(fresh.log.sharedEntries).toEqual([]);
  expect(validBoot(fresh.membership, roster, b.member)).toBe(again.bootKey);
  expect(fresh.membership.named).toEqual(new Set([a, b, c, again].map(({ bootKey }) => bootKey)));
  expect(fresh.membership.rosters.map(({ roster: { hash: of } }) => of)).toEqual([roster.hash]);
});

test("3.6 a snapshot contains the membership as of its last index", () => {
  const cluster = createServingCluster([a, b, c], { retainedEntries: 0 });
  cluster.take(a, propose(1));
  cluster.deliver();
  const again = makeBoot(1, 2);
  cluster.start(again, cluster.crash(b));
  cluster.deliver();
  expect(cluster.replica(a).commitIndex).toBe(3);
  cluster.take(a, { kind: "state-captured", index: 2, state: Uint8Array.of(7) });
  const { snapshot, log } = cluster.replica(a);
  expect(snapshot?.membership.valid.get(b.member)).toBe(b.bootKey);
  const fresh = boot(makeSetup(c), { ...emptyDisk, snapshot, entries: log.sharedEntries }, 0);
  expect(validBoot(fresh.membership, roster, b.member)).toBe(again.bootKey);
});
