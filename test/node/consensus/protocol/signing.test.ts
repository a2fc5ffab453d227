/** protocol.md, 12.4 to 12.6 and 12.8: who signs checkpoints, and what that proves. */
import { expect, test } from "vitest";
import {
  createSubtreeLookup,
  emptyFrontier,
  inclusionPath,
  rootOfPath,
} from "../../../../node/src/consensus/checkpoints/merkle.ts";
import type { Effect } from "../../../../node/src/consensus/effect.ts";
import { nameOfLog, newestBeginning } from "../../../../node/src/consensus/state/beginning.ts";
import { type Hash, hash } from "../../../../node/src/consensus/state/ids.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { sha256Tree } from "../../../../node/src/storage/digest.ts";
import { a, b, c, d } from "../boots.ts";
import {
  appendOf,
  chain,
  coldAfter,
  command,
  genesisOf,
  hear,
  lastOf,
  messagesOf,
  ofKind,
  registered,
  rosterOfBoots,
  see,
  sha256,
  takeAll,
  termStart,
  tick,
  treeHead,
  viewOf,
} from "../support.ts";
import { serving } from "./cluster.ts";

const roster = rosterOfBoots([a, b, c]);
const view = viewOf(roster, 1, a);
const stateHash = hash("5e".repeat(32));

/** A log with a checkpoint that gives this root for the log up to its mark. */
function logSaying(logRoot: Hash | null, beginning = genesisOf(roster)) {
  const entries = chain([
    [1, termStart(roster)],
    [1, command(1)],
    [1, { kind: "mark" }],
  ]);
  const right = treeHead(entries.map((entry) => entry.hash));
  const said = { beginning, index: 3, logRoot: logRoot ?? right, stateHash };
  const last = chain([[1, { kind: "checkpoint", checkpoint: said }]], lastOf(entries));
  return { right, said, entries: [...entries, ...last] };
}

const follower = registered(b, view, [a, c]);
const told = (entries: ReturnType<typeof logSaying>["entries"], commitIndex: number) =>
  hear(a, appendOf(view, { entries, commitIndex }));
const signings = (effects: readonly Effect[]) =>
  ofKind(effects, "sign-checkpoint").map(({ checkpoint }) => checkpoint);

test("12.4 a replica that finds another root halts, and reports both", () => {
  const wrong = hash("bad0".repeat(16));
  const { right, entries } = logSaying(wrong);
  const early = step(follower, told(entries, 3));
  expect(ofKind(early.effects, "halt")).toEqual([]);
  const { effects } = step(follower, told(entries, 4));
  const [halt] = ofKind(effects, "halt");
  expect(halt?.reason).toBe("invariant");
  expect(halt?.detail).toContain(wrong);
  expect(halt?.detail).toContain(right);
  expect(signings(effects)).toEqual([]);
});

test("12.5 a member signs a checkpoint once it is committed and applied, never before", () => {
  const { said, entries } = logSaying(null);
  const before = step(follower, told(entries, 3));
  expect(signings(before.effects)).toEqual([]);
  const later = appendOf(view, { previous: lastOf(entries), commitIndex: 4 });
  const { effects } = step(before.replica, hear(a, later));
  expect(signings(effects)).toEqual([said]);
  const order = effects.map(({ kind }) => kind);
  expect(order.indexOf("commit")).toBeLessThan(order.indexOf("sign-checkpoint"));
});

/** Commands arrive without a pause. By the clock of the leader's host, only this share of the time passes. */
function signedUnderLoad(rate: number): readonly number[] {
  const cluster = serving([a, b, c], { checkpointEvery: 5 });
  for (let nowMs = 0; nowMs < 5_000; nowMs += 100) {
    const commands = [1, 2, 3].map((ticket) => ({ ticket, payload: Uint8Array.of(ticket) }));
    cluster.take(a, { kind: "propose", wallMs: 1_000 + nowMs * rate, commands });
    cluster.pass(100);
    for (const one of [a, b, c]) {
      const { log, commitIndex } = cluster.replica(one);
      const mark = log.shared.findLast(({ body }) => body.kind === "mark");
      if (mark === undefined || mark.index > commitIndex) continue;
      cluster.take(one, { kind: "state-hashed", index: mark.index, stateHash });
    }
  }
  return signings(cluster.effects(b)).map(({ index }) => index);
}

test("12.5 each checkpoint is signed, whatever time the leader's host reports", () => {
  const signed = signedUnderLoad(1);
  expect(signed.length).toBeGreaterThan(5);
  expect(signedUnderLoad(0)).toEqual(signed);
});

test("12.5 a member sends its signature to its peers", () => {
  const { said, entries } = logSaying(null);
  const committed = step(follower, told(entries, 4)).replica;
  const signed = { checkpoint: said, signature: "0x0b" };
  const { effects } = step(committed, { kind: "checkpoint-signed", signed });
  const vouch = { kind: "checkpoint-signature", wanting: false, ...signed };
  expect(messagesOf(effects, "checkpoint-signature", a)).toEqual([vouch]);
  expect(messagesOf(effects, "checkpoint-signature", c)).toEqual([vouch]);
});

test("12.5 a node that is not a member signs nothing", () => {
  const { entries } = logSaying(null);
  const learner = registered(d, view, [a]);
  expect(signings(step(learner, told(entries, 4)).effects)).toEqual([]);
});

test("12.6 a member signs only once the contract's term is confirmed", () => {
  const { said, entries } = logSaying(null);
  const unsure = registered(b, { ...view, confirmed: false }, [a, c]);
  const committed = step(unsure, told(entries, 4));
  expect(signings(committed.effects)).toEqual([]);
  const confirmed = takeAll(committed.replica, [see(view), tick(250)]);
  expect(signings(confirmed.effects)).toEqual([said]);
});

const once = coldAfter(view, roster, 1);
const twice = coldAfter(once, roster, 1);

test.each([
  { of: "an earlier", shown: once, signed: view },
  { of: "a later", shown: once, signed: twice },
])("12.6 a member does not sign for $of beginning than the contract's newest", (cold) => {
  const { said, entries } = logSaying(null, newestBeginning(cold.signed));
  const other = registered(b, cold.shown, [a, c]);
  const committed = step(other, told(entries, 4));
  expect(signings(committed.effects)).toEqual([]);
  expect(signings(step(committed.replica, tick(250)).effects)).toEqual([]);
  const right = takeAll(committed.replica, [see(cold.signed), tick(250)]);
  const beginning = nameOfLog(said.beginning, genesisOf(roster), sha256);
  expect(signings(right.effects)).toEqual([{ ...said, beginning }]);
});

test("12.8 the path of each entry up to the mark leads to the root that is signed", () => {
  const { said, entries } = logSaying(null);
  const size = said.index;
  const hashAt = (index: number) => entries[index - 1]?.hash ?? hash("00".repeat(32));
  const subtreeAt = createSubtreeLookup(emptyFrontier, hashAt, sha256Tree);
  const signed = signings(step(follower, told(entries, 4)).effects)[0];
  for (let index = 1; index <= size; index += 1) {
    const path = inclusionPath({ index, size }, subtreeAt, sha256Tree);
    const provenBy = (entryHash: Hash, at = index) =>
      rootOfPath({ index: at, size, entryHash }, path, sha256Tree);
    expect(provenBy(hashAt(index))).toBe(signed?.logRoot);
    expect(provenBy(hashAt(4))).not.toBe(signed?.logRoot);
  }
});
