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
  command,
  findEffects,
  findMessages,
  hashGenesis,
  lastPosition,
  makeAppend,
  makeEntries,
  makeRoster,
  makeView,
  observeView,
  receive,
  registered,
  sha256,
  stepAll,
  termStart,
  tick,
  treeHead,
  withColdStart,
} from "../support.ts";
import { createServingCluster } from "./cluster.ts";

const roster = makeRoster([a, b, c]);
const view = makeView(roster, 1, a);
const stateHash = hash("5e".repeat(32));

/** A log with a checkpoint that gives this root for the log up to its mark. */
function createLogWithCheckpoint(logRoot: Hash | null, beginning = hashGenesis(roster)) {
  const entries = makeEntries([
    [1, termStart(roster)],
    [1, command(1)],
    [1, { kind: "mark" }],
  ]);
  const right = treeHead(entries.map((entry) => entry.hash));
  const logged = { beginning, index: 3, logRoot: logRoot ?? right, stateHash };
  const last = makeEntries(
    [[1, { kind: "checkpoint", checkpoint: logged }]],
    lastPosition(entries),
  );
  return { right, said: logged, entries: [...entries, ...last] };
}

const follower = registered(b, view, [a, c]);
const receiveAppend = (
  entries: ReturnType<typeof createLogWithCheckpoint>["entries"],
  commitIndex: number,
) => receive(a, makeAppend(view, { entries, commitIndex }));
const getCheckpointsToSign = (effects: readonly Effect[]) =>
  findEffects(effects, "sign-checkpoint").map(({ checkpoint }) => checkpoint);

test("12.4 a replica whose log root differs from a checkpoint's halts, and reports both roots", () => {
  const wrong = hash("bad0".repeat(16));
  const { right, entries } = createLogWithCheckpoint(wrong);
  const early = step(follower, receiveAppend(entries, 3));
  expect(findEffects(early.effects, "halt")).toEqual([]);
  const { effects } = step(follower, receiveAppend(entries, 4));
  const [halt] = findEffects(effects, "halt");
  expect(halt?.reason).toBe("invariant");
  expect(halt?.detail).toContain(wrong);
  expect(halt?.detail).toContain(right);
  expect(getCheckpointsToSign(effects)).toEqual([]);
});

test("12.5 a member signs a checkpoint once it is committed and applied, never before", () => {
  const { said: logged, entries } = createLogWithCheckpoint(null);
  const before = step(follower, receiveAppend(entries, 3));
  expect(getCheckpointsToSign(before.effects)).toEqual([]);
  const later = makeAppend(view, { previous: lastPosition(entries), commitIndex: 4 });
  const { effects } = step(before.replica, receive(a, later));
  expect(getCheckpointsToSign(effects)).toEqual([logged]);
  const order = effects.map(({ kind }) => kind);
  expect(order.indexOf("commit")).toBeLessThan(order.indexOf("sign-checkpoint"));
});

/** Commands arrive without a pause. By the clock of the leader's host, only this share of the time passes. */
function signedUnderLoad(rate: number): readonly number[] {
  const cluster = createServingCluster([a, b, c], { checkpointEvery: 5 });
  for (let nowMs = 0; nowMs < 5_000; nowMs += 100) {
    const commands = [1, 2, 3].map((ticket) => ({ ticket, payload: Uint8Array.of(ticket) }));
    cluster.take(a, { kind: "propose", wallMs: 1_000 + nowMs * rate, commands });
    cluster.pass(100);
    for (const one of [a, b, c]) {
      const { log, commitIndex } = cluster.replica(one);
      const mark = log.sharedEntries.findLast(({ body }) => body.kind === "mark");
      if (mark === undefined || mark.index > commitIndex) continue;
      cluster.take(one, { kind: "state-hashed", index: mark.index, stateHash });
    }
  }
  return getCheckpointsToSign(cluster.effects(b)).map(({ index }) => index);
}

test("12.5 each checkpoint is signed, whatever time the leader's host reports", () => {
  const signed = signedUnderLoad(1);
  expect(signed.length).toBeGreaterThan(5);
  expect(signedUnderLoad(0)).toEqual(signed);
});

test("12.5 a member sends its checkpoint signature to its peers", () => {
  const { said: logged, entries } = createLogWithCheckpoint(null);
  const committed = step(follower, receiveAppend(entries, 4)).replica;
  const signed = { checkpoint: logged, signature: "0x0b" };
  const { effects } = step(committed, { kind: "checkpoint-signed", signed });
  const signatureMessage = { kind: "checkpoint-signature", wanting: false, ...signed };
  expect(findMessages(effects, "checkpoint-signature", a)).toEqual([signatureMessage]);
  expect(findMessages(effects, "checkpoint-signature", c)).toEqual([signatureMessage]);
});

test("12.5 a node that is not a member signs no checkpoint", () => {
  const { entries } = createLogWithCheckpoint(null);
  const learner = registered(d, view, [a]);
  expect(getCheckpointsToSign(step(learner, receiveAppend(entries, 4)).effects)).toEqual([]);
});

test("12.6 a member signs a checkpoint only once the mandate is confirmed on the chain", () => {
  const { said: logged, entries } = createLogWithCheckpoint(null);
  const unsure = registered(b, { ...view, confirmed: false }, [a, c]);
  const committed = step(unsure, receiveAppend(entries, 4));
  expect(getCheckpointsToSign(committed.effects)).toEqual([]);
  const confirmed = stepAll(committed.replica, [observeView(view), tick(250)]);
  expect(getCheckpointsToSign(confirmed.effects)).toEqual([logged]);
});

const once = withColdStart(view, roster, 1);
const twice = withColdStart(once, roster, 1);

test.each([
  { of: "an earlier", shown: once, signed: view },
  { of: "a later", shown: once, signed: twice },
])(
  "12.6 a member does not sign a checkpoint that has $of beginning than the newest one in the contract",
  (cold) => {
    const { said: logged, entries } = createLogWithCheckpoint(null, newestBeginning(cold.signed));
    const other = registered(b, cold.shown, [a, c]);
    const committed = step(other, receiveAppend(entries, 4));
    expect(getCheckpointsToSign(committed.effects)).toEqual([]);
    expect(getCheckpointsToSign(step(committed.replica, tick(250)).effects)).toEqual([]);
    const right = stepAll(committed.replica, [observeView(cold.signed), tick(250)]);
    const beginning = nameOfLog(logged.beginning, hashGenesis(roster), sha256);
    expect(getCheckpointsToSign(right.effects)).toEqual([{ ...logged, beginning }]);
  },
);

test("12.8 the Merkle path of each entry up to the checkpoint's index leads to the signed root", () => {
  const { said: logged, entries } = createLogWithCheckpoint(null);
  const size = logged.index;
  const hashAt = (index: number) => entries[index - 1]?.hash ?? hash("00".repeat(32));
  const subtreeAt = createSubtreeLookup(emptyFrontier, hashAt, sha256Tree);
  const signed = getCheckpointsToSign(step(follower, receiveAppend(entries, 4)).effects)[0];
  for (let index = 1; index <= size; index += 1) {
    const path = inclusionPath({ index, size }, subtreeAt, sha256Tree);
    const provenBy = (entryHash: Hash, at = index) =>
      rootOfPath({ index: at, size, entryHash }, path, sha256Tree);
    expect(provenBy(hashAt(index))).toBe(signed?.logRoot);
    expect(provenBy(hashAt(4))).not.toBe(signed?.logRoot);
  }
});
