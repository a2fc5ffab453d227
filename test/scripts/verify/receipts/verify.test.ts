import * as fc from "fast-check";
import { expect, test } from "vitest";
import { nameOfLog } from "../../../../node/src/consensus/state/beginning.ts";
import { hash } from "../../../../node/src/consensus/state/ids.ts";
import type { Receipt } from "../../../../node/src/runtime/proofs/receipt.ts";
import { sha256Chain } from "../../../../node/src/storage/digest.ts";
import type { SavedRoster } from "../../../../scripts/verify/receipts/roster.ts";
import { type Verdict, verifyReceipt } from "../../../../scripts/verify/receipts/verify.ts";
import { addressForSlot, genesis, walletForSlot } from "../../../support/signedCheckpoints.ts";
import { roster, sampleReceipt } from "./samples.ts";

const receipt = await sampleReceipt(7);
const check = (input: unknown, against: SavedRoster = roster): Promise<Verdict> =>
  verifyReceipt(JSON.stringify(input), against);
const listResults = ({ steps }: Verdict) => steps.map(({ step, result }) => `${step}: ${result}`);
const listFailedSteps = ({ steps }: Verdict) =>
  steps.filter(({ result }) => result === "failed").map(({ step }) => step);

test("a node's receipt passes every step", async () => {
  const verdict = await check(receipt);
  expect(verdict.holds).toBe(true);
  expect(listResults(verdict)).toEqual([
    "format: ok",
    "cluster: ok",
    "entry: ok",
    "Merkle path: ok",
    "signature 0: ok",
    "signature 1: ok",
    "signature 5: ok",
    "quorum: ok",
    "beginning: ok",
  ]);
});

test("the receipt of every entry under the checkpoint verifies", async () => {
  for (let index = 1; index <= 30; index += 1) {
    expect((await check(await sampleReceipt(index, [0, 1, 2]))).holds).toBe(true);
  }
});

const otherHash = `0x${"12".repeat(32)}` as const;
const { signatures, checkpoint } = receipt;
const withSignature = (at: number, change: Partial<Receipt["signatures"][number]>) => ({
  ...receipt,
  signatures: signatures.map((one, position) => (position === at ? { ...one, ...change } : one)),
});
const allSignatures = ["signature 0", "signature 1", "signature 5"];

test.each<readonly [what: string, tampered: unknown, steps: readonly string[]]>([
  ["another format", { ...receipt, format: 2 }, ["format"]],
  ["an extra field", { ...receipt, note: "trust me" }, ["format"]],
  ["an entry of half a byte", { ...receipt, entry: `${receipt.entry}0` }, ["format"]],
  ["a repeated signer", { ...receipt, signatures: [signatures[0], ...signatures] }, ["format"]],
  ["an array instead of an object", [receipt], ["format"]],
  ["other values", { ...receipt, entry: `${receipt.entry}31` }, ["entry"]],
  ["bytes that are not an entry", { ...receipt, entry: "0x99" }, ["entry", "Merkle path"]],
  ["another index", { ...receipt, index: 8 }, ["entry", "Merkle path"]],
  ["an index beyond the log", { ...receipt, index: 31 }, ["entry", "Merkle path"]],
  ["another term", { ...receipt, term: 3 }, ["entry"]],
  ["another previous hash", { ...receipt, prevHash: otherHash }, ["Merkle path"]],
  ["another path", { ...receipt, path: [otherHash, ...receipt.path.slice(1)] }, ["Merkle path"]],
  ["a shorter path", { ...receipt, path: receipt.path.slice(1) }, ["Merkle path"]],
  ["a longer path", { ...receipt, path: [...receipt.path, otherHash] }, ["Merkle path"]],
  [
    "another root",
    { ...receipt, checkpoint: { ...checkpoint, logRoot: otherHash } },
    ["Merkle path", ...allSignatures, "quorum"],
  ],
  [
    "another state",
    { ...receipt, checkpoint: { ...checkpoint, stateHash: otherHash } },
    [...allSignatures, "quorum"],
  ],
  [
    "another beginning",
    { ...receipt, checkpoint: { ...checkpoint, beginning: otherHash } },
    [...allSignatures, "quorum", "beginning"],
  ],
  ["another chain", { ...receipt, chainId: 1 }, ["cluster", ...allSignatures, "quorum"]],
  [
    "another contract",
    { ...receipt, contract: `0x${"12".repeat(20)}` },
    ["cluster", ...allSignatures, "quorum"],
  ],
  [
    "another signature",
    withSignature(1, { signature: signatures[0]?.signature ?? "0x" }),
    ["signature 1", "quorum"],
  ],
  [
    "an invalid signature",
    withSignature(1, { signature: `0x${"00".repeat(65)}` }),
    ["signature 1", "quorum"],
  ],
  [
    "another wallet",
    withSignature(2, { wallet: addressForSlot(2) as `0x${string}` }),
    ["signature 5", "quorum"],
  ],
  ["another slot", withSignature(2, { slot: 6 }), ["signature 6", "quorum"]],
  ["one signature missing", { ...receipt, signatures: signatures.slice(1) }, ["quorum"]],
  ["no signature", { ...receipt, signatures: [] }, ["quorum"]],
])("a receipt with %s fails at the matching step", async (_what, tampered, steps) => {
  const verdict = await check(tampered);
  expect(verdict.holds).toBe(false);
  expect(listFailedSteps(verdict)).toEqual(steps);
});

test("text that is not JSON fails the format step", async () => {
  expect(listFailedSteps(await verifyReceipt("{", roster))).toEqual(["format"]);
});

test("changing any single digit fails the receipt", async () => {
  const text = JSON.stringify(receipt);
  const digits = [...text.matchAll(/(?<=0x[0-9a-f]*|[:,])[0-9a-f](?=[0-9a-f]*["},])/g)];
  expect(digits.length).toBeGreaterThan(1_000);
  await fc.assert(
    fc.property(fc.constantFrom(...digits), fc.integer({ min: 1, max: 9 }), async (at, by) => {
      const digit = ((Number.parseInt(at[0], 16) + by) % (/\d/.test(at[0]) ? 10 : 16)).toString(16);
      fc.pre(digit !== at[0]);
      const tampered = text.slice(0, at.index) + digit + text.slice(at.index + 1);
      expect((await verifyReceipt(tampered, roster)).holds).toBe(false);
    }),
    { numRuns: 150 },
  );
});

test("no signature is counted if the roster has other wallets in the signers' slots", async () => {
  const strangers = roster.members.map((member) => ({
    ...member,
    wallet: walletForSlot(member.slot + 100).address as `0x${string}`,
  }));
  const verdict = await check(receipt, { ...roster, members: strangers });
  expect(listFailedSteps(verdict)).toEqual(["quorum"]);
  expect(listResults(verdict)).toContain("signature 5: ignored");
});

test("a signature of a departed or revoked member is ignored, and does not fail the receipt", async () => {
  const signed = await sampleReceipt(7, [0, 1, 2, 5]);
  const left = { ...roster, members: roster.members.slice(1) };
  const afterwards = await check(signed, left);
  expect(afterwards.holds).toBe(true);
  expect(listResults(afterwards)).toContain("signature 0: ignored");

  const revoke = (...slots: readonly number[]): SavedRoster => ({
    ...roster,
    members: roster.members.map((one) => ({ ...one, revoked: slots.includes(one.slot) })),
  });
  expect((await check(signed, revoke(0))).holds).toBe(true);
  expect(listFailedSteps(await check(signed, revoke(0, 5)))).toEqual(["quorum"]);
});

test("a signature fails if its member now has another slot", async () => {
  const moved = roster.members.map((one) => (one.slot === 5 ? { ...one, slot: 4 } : one));
  const verdict = await check(receipt, { ...roster, members: moved });
  expect(listFailedSteps(verdict)).toEqual(["signature 5", "quorum"]);
});

test('a roster from after a cold start fails the "beginning" step', async () => {
  const later = { ...roster, beginning: otherHash };
  expect(listFailedSteps(await check(receipt, later))).toEqual(["beginning"]);
});

test("a receipt from a log that continued despite a cold start identifies the log by both beginnings", async () => {
  const newest = hash("c0".repeat(32));
  const name = nameOfLog(newest, genesis, sha256Chain);
  const signed = await sampleReceipt(7, [0, 1, 2], { beginnings: [genesis, newest], name });
  const later = {
    ...roster,
    beginning: `0x${newest}`,
    formerBeginnings: [`0x${genesis}`],
  } as const;
  expect((await check(signed, later)).holds).toBe(true);
  // The contract never had the beginning of that log: endpoints made it up for a quorum.
  const without = { ...later, formerBeginnings: [] };
  expect(listFailedSteps(await check(signed, without))).toEqual(["beginning"]);
});

test("a roster in format 1 belongs to a contract of version 1, and verifies receipts that were signed for that contract", async () => {
  const { contractVersion: _, formerBeginnings: __, ...fields } = roster;
  const saved: SavedRoster = { ...fields, format: 1 };
  const signed = await sampleReceipt(7, [0, 1, 2], { contractVersion: 1 });
  expect((await check(signed, saved)).holds).toBe(true);
  expect(listFailedSteps(await check(signed))).toEqual([
    ...allSignatures.slice(0, 2),
    "signature 2",
    "quorum",
  ]);
});

test("no quorum of signatures is accepted before mandate 1", async () => {
  expect(listFailedSteps(await check(receipt, { ...roster, mandate: 0 }))).toEqual(["quorum"]);
});
