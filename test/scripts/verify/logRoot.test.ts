import { expect, test } from "vitest";
import { createCheckpointSigner } from "../../../node/src/chain/signed/checkpointTypedData.ts";
import type { Anchor } from "../../../node/src/consensus/checkpoints/checkpoint.ts";
import { type Hash, hash } from "../../../node/src/consensus/state/ids.ts";
import {
  compareLogs,
  type MemberCheckpoint,
  verifyCheckpointSignatures,
} from "../../../scripts/verify/logRoot.ts";
import {
  addressForSlot,
  cluster,
  recoverCheckpointSigner,
  walletForSlot,
} from "../../support/signedCheckpoints.ts";

type CheckpointFields = {
  readonly root?: string;
  readonly state?: string;
  readonly beginning?: Hash;
};

const genesis = hash("be".repeat(32));
const coldStart = hash("c0".repeat(32));

/** The checkpoint that the member in `slot` signed at `index`. */
function signedCheckpoint(
  slot: number,
  index: number,
  fields: CheckpointFields = {},
): MemberCheckpoint {
  const { root, state = "55", beginning = genesis } = fields;
  const logRoot = hash((root ?? index.toString(16).padStart(2, "0")).repeat(32));
  const checkpoint = { beginning, index, logRoot, stateHash: hash(state.repeat(32)) };
  return { wallet: addressForSlot(slot), checkpoint, signature: `0x${slot}${index}` };
}

function anchorAt(index: number, root?: string): Anchor {
  const { beginning, logRoot } = signedCheckpoint(
    0,
    index,
    root === undefined ? {} : { root },
  ).checkpoint;
  return { beginning, index, logRoot };
}

function compare(
  words: readonly MemberCheckpoint[],
  { slots = [0, 1, 2], rosterSize = 3, anchor = null as Anchor | null } = {},
) {
  const contract = { anchor, beginnings: [genesis, coldStart] };
  const comparison = compareLogs(
    { members: slots.map(addressForSlot), rosterSize },
    words,
    contract,
  );
  const findingsOf = (slot: number) => comparison.findings.get(addressForSlot(slot)) ?? [];
  const resultsOf = (slot: number) =>
    findingsOf(slot).map(({ check, result }) => `${check}: ${result}`);
  return { ...comparison, findingsOf, resultsOf };
}

const same = ["log root: ok"];
const other = ["log root: failed"];

test("members that signed the same root at their highest common index have the same log", () => {
  const words = [0, 1, 2].flatMap((slot) => [signedCheckpoint(slot, 5), signedCheckpoint(slot, 9)]);
  const { common, forks, laggards, resultsOf, findingsOf } = compare([
    ...words,
    signedCheckpoint(1, 12),
  ]);
  expect(common).toMatchObject({ index: 9 });
  expect(forks).toEqual([]);
  expect([0, 1, 2].map(resultsOf)).toEqual([same, same, same]);
  expect(findingsOf(0)[0]?.actual).toMatch(
    /^root (09){32} at index 9, signed by all 3 responding members/,
  );
  expect(laggards).toEqual([addressForSlot(0), addressForSlot(2)]);
});

test("with two roots at one index, members whose root no quorum confirms fail, and both signatures are shown", () => {
  const words = [
    signedCheckpoint(0, 9),
    signedCheckpoint(1, 9),
    signedCheckpoint(2, 9, { root: "ff" }),
  ];
  const { forks, common, resultsOf, findingsOf } = compare(words);
  expect(common).toBeNull();
  expect([0, 1, 2].map(resultsOf)).toEqual([same, same, other]);
  expect(findingsOf(2)[0]).toMatchObject({
    expected: expect.stringMatching(`^at index 9: root (09){32}.* by ${addressForSlot(0)}$`),
    actual: expect.stringMatching(`^root (ff){32}, .* signed by ${addressForSlot(2)}$`),
  });
  expect(forks).toEqual([{ beginning: genesis, index: 9, words }]);
});

test("all members at a fork fail if no quorum agrees", () => {
  const { resultsOf } = compare([signedCheckpoint(0, 9), signedCheckpoint(2, 9, { root: "ff" })], {
    slots: [0, 2],
  });
  expect([0, 2].map(resultsOf)).toEqual([other, other]);
});

test("a fork counts even if all members agree at a higher index", () => {
  const words = [0, 1, 2].map((slot) => signedCheckpoint(slot, 9));
  const { forks, common, resultsOf } = compare([
    ...words,
    signedCheckpoint(0, 5),
    signedCheckpoint(1, 5),
    signedCheckpoint(2, 5, { root: "ff" }),
  ]);
  expect(common).toMatchObject({ index: 9 });
  expect(forks).toHaveLength(1);
  expect([0, 1, 2].map(resultsOf)).toEqual([same, same, other]);
});

test("a member that signed two roots fails, even if others confirm one of them", () => {
  const words = [0, 1, 2].map((slot) => signedCheckpoint(slot, 9));
  const { forks, resultsOf } = compare([...words, signedCheckpoint(1, 9, { root: "ff" })]);
  expect(forks).toHaveLength(1);
  expect([0, 1, 2].map(resultsOf)).toEqual([same, other, same]);
});

test("equal log roots with different state hashes are also a fork", () => {
  const words = [
    signedCheckpoint(0, 9),
    signedCheckpoint(1, 9),
    signedCheckpoint(2, 9, { state: "66" }),
  ];
  expect(compare(words).forks).toHaveLength(1);
});

test("a different root at the same index before a cold start is not a fork", () => {
  const after = { beginning: coldStart, root: "ff" };
  const words = [
    signedCheckpoint(0, 9),
    ...[0, 1, 2].map((slot) => signedCheckpoint(slot, 9, after)),
  ];
  const { forks, common, laggards } = compare(words);
  expect(forks).toEqual([]);
  expect(common).toMatchObject({ beginning: coldStart });
  expect(laggards).toEqual([]);
});

test("members are compared pairwise if there is no index that all signed", () => {
  const { common, laggards, resultsOf, findingsOf } = compare([
    signedCheckpoint(0, 5),
    signedCheckpoint(1, 5),
    signedCheckpoint(1, 9),
    signedCheckpoint(2, 9),
  ]);
  expect(common).toBeNull();
  expect([0, 1, 2].map(resultsOf)).toEqual([same, same, same]);
  expect(findingsOf(0)[0]?.actual).toMatch(/at index 5, also signed by 1 of 3 responding members$/);
  expect(findingsOf(1)[0]?.actual).toMatch(/at index 9, /);
  expect(laggards).toEqual([addressForSlot(0)]);
});

test.each<readonly [string, MemberCheckpoint[], RegExp]>([
  ["at no common index", [signedCheckpoint(2, 3)], /^its newest is at index 3$/],
  ["that shows no checkpoint", [], /^no checkpoint that it signed$/],
])("a member %s fails, because nothing could be compared", (_what, own, actual) => {
  const { resultsOf, findingsOf } = compare([
    signedCheckpoint(0, 8),
    signedCheckpoint(0, 9),
    signedCheckpoint(1, 9),
    ...own,
  ]);
  expect([0, 1, 2].map(resultsOf)).toEqual([same, same, other]);
  expect(findingsOf(2)[0]).toMatchObject({
    expected: "a signed checkpoint at an index that another member signed (from 8 to 9)",
    actual: expect.stringMatching(actual),
  });
});

test("the only responding member of several fails, because nothing could be compared", () => {
  expect(compare([signedCheckpoint(0, 9)], { slots: [0] }).resultsOf(0)).toEqual(other);
});

test("a cluster of one has no other log to compare with", () => {
  const alone = { slots: [0], rosterSize: 1 };
  expect(compare([signedCheckpoint(0, 9)], alone).resultsOf(0)).toEqual(["log root: skipped"]);
});

test("the contract's anchor is compared like another checkpoint", () => {
  const words = [0, 1].flatMap((slot) => [signedCheckpoint(slot, 5), signedCheckpoint(slot, 9)]);
  const { resultsOf, laggards } = compare([...words, signedCheckpoint(2, 5)], {
    anchor: anchorAt(9),
  });
  const anchored = [...same, "contract's anchor: ok"];
  const unanchored = [...same, "contract's anchor: skipped"];
  expect([0, 1, 2].map(resultsOf)).toEqual([anchored, anchored, unanchored]);
  expect(laggards).toEqual([addressForSlot(2)]);
});

test("a member that alone signed a checkpoint at the anchor's index is compared with the anchor", () => {
  const { resultsOf } = compare(
    [signedCheckpoint(0, 9), signedCheckpoint(1, 12), signedCheckpoint(2, 12)],
    { anchor: anchorAt(9) },
  );
  expect(resultsOf(0)).toEqual([...same, "contract's anchor: ok"]);
});

test("a member that signed a root other than the anchor's fails", () => {
  const words = [0, 1, 2].map((slot) => signedCheckpoint(slot, 9));
  const { findingsOf, resultsOf } = compare(words, { anchor: anchorAt(9, "ff") });
  expect(resultsOf(1)).toEqual([...same, "contract's anchor: failed"]);
  expect(findingsOf(1)[1]).toMatchObject({
    expected: expect.stringMatching(/^root (ff){32} at index 9$/),
    actual: expect.stringMatching(/^root (09){32} at index 9$/),
  });
  const alone = compare(
    [signedCheckpoint(0, 9), signedCheckpoint(1, 12), signedCheckpoint(2, 12)],
    { anchor: anchorAt(9, "ff") },
  );
  expect(alone.resultsOf(0)).toEqual([...other, "contract's anchor: failed"]);
});

test("only checkpoints signed by the member's own wallet count", async () => {
  const { checkpoint } = signedCheckpoint(0, 9);
  const sign = async (slot: number) => ({
    checkpoint,
    signature: await createCheckpointSigner(cluster, walletForSlot(slot))(checkpoint),
  });
  const none = { checkpoint, signature: "0x" };
  const signed = [await sign(0), await sign(1), none];
  const { words, foreign } = await verifyCheckpointSignatures(
    addressForSlot(0),
    signed,
    recoverCheckpointSigner,
  );
  expect(words).toEqual([{ wallet: addressForSlot(0), ...signed[0] }]);
  expect(foreign).toEqual([`index 9, signed by ${addressForSlot(1)}`, "index 9, signed by nobody"]);
});

test("members are behind if the contract's anchor is newer than all their checkpoints", () => {
  const words = [0, 1, 2].map((slot) => signedCheckpoint(slot, 9));
  expect(compare(words, { anchor: anchorAt(12) }).laggards).toHaveLength(3);
  const ahead = [...words, signedCheckpoint(0, 12)];
  expect(compare(ahead, { anchor: anchorAt(9) }).laggards).toHaveLength(2);
});

test("a fork does not fail a member that signed neither side of it", () => {
  const words = [signedCheckpoint(0, 5), signedCheckpoint(1, 5, { root: "ff" })];
  const { resultsOf } = compare([...words, ...[0, 1, 2].map((slot) => signedCheckpoint(slot, 9))]);
  expect([0, 1, 2].map(resultsOf)).toEqual([other, other, same]);
});

test("a checkpoint with the anchor's root at another index is not anchored", () => {
  const { resultsOf } = compare([signedCheckpoint(0, 12, { root: "09" })], { anchor: anchorAt(9) });
  expect(resultsOf(0)).toContain("log root: failed");
});
