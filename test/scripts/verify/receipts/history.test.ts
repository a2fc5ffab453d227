/** Receipts, proofs and backups from before a recovery. */
import { expect, test } from "vitest";
import type { BackupHeader } from "../../../../node/src/runtime/backup/format.ts";
import { noLogRoot } from "../../../../node/src/runtime/proofs/certified.ts";
import { checkSigners } from "../../../../scripts/backup/signers.ts";
import { verifyProof } from "../../../../scripts/verify/receipts/proof.ts";
import { formatVerdict } from "../../../../scripts/verify/receipts/report.ts";
import type { SavedRoster } from "../../../../scripts/verify/receipts/roster.ts";
import { verifyReceipt } from "../../../../scripts/verify/receipts/verify.ts";
import { roster, sampleProof, sampleReceipt } from "./samples.ts";

/** The samples are of log `a`. */
const toWord = (log: string) => (log === "a" ? roster.beginning : (`0x${log.repeat(64)}` as const));
const receipt = await sampleReceipt(7);

/** @param story each recovery as the logs that it ended, and its backup's log and index: "ab>a7 c>c9". A rescue ends with "+" */
function recover(story: string): SavedRoster {
  const recoveries = story.split(" ").map((text, position) => {
    const [logs = "", backup = ""] = text.split(">");
    const members = logs.includes("a") ? roster.members : [];
    const index = Number.parseInt(backup.slice(1), 10);
    const logRoot = backup.endsWith("+") ? noLogRoot : receipt.checkpoint.logRoot;
    return {
      number: position + 1,
      checkpoint: { ...receipt.checkpoint, beginning: toWord(backup.charAt(0)), index, logRoot },
      abandoned: { mandate: 2, beginnings: [...logs].map(toWord), members },
    };
  });
  return { ...roster, format: 3, beginning: toWord("f"), members: [], recoveries };
}

test.each([
  ["a>a7", "kept"],
  ["a>a6", "abandoned"],
  ["a>a7 b>b1", "kept"],
  ["a>a6 b>b99", "abandoned"],
  ["a>a7 b>a6", "abandoned"],
  ["a>a6 >a7", "kept"],
  ["b>b5 a>b99", "abandoned"],
  ["b>b5 a>a7 c>b99 d>d1", "abandoned"],
  ["b>b5 a>a7 c>b99 d>c1", "kept"],
  ["ab>a7", "kept"],
  ["ab>b7", "unknown"],
  ["ab>b30", "kept"],
  ["ab>b6", "abandoned"],
  ["a>a7+", "kept"],
  ["a>a30+", "kept"],
  ["a>a6+", "unknown"],
  ["a>e7", "unknown"],
  ["a>b7 b>b7", "unknown"],
])("entry 7 of log a, after the recoveries %s, is %s", async (story, history) => {
  const verdict = await verifyReceipt(JSON.stringify(receipt), recover(story));
  expect(verdict).toMatchObject({ history, holds: history === "kept" });
});

test("a receipt without a quorum of the abandoned members has no history", async () => {
  const text = JSON.stringify({ ...receipt, signatures: receipt.signatures.slice(1) });
  const { holds, history } = await verifyReceipt(text, recover("a>a7"));
  expect([holds, history]).toEqual([false, undefined]);
});

test.each([
  ["a>a30", "it is from before a recovery"],
  ["a>a29", "it belongs to the history that a recovery abandoned"],
])("a proof of entry 30 does not hold after the recovery %s", async (story, reason) => {
  const verdict = await verifyProof(JSON.stringify(await sampleProof("key")), recover(story));
  expect(verdict.holds).toBe(false);
  expect(formatVerdict(verdict, new Map())).toContain(`The proof is authentic, but ${reason}.`);
});

test("an abandoned backup is confirmed by the members of its own log", async () => {
  const header = { certified: receipt } as unknown as BackupHeader;
  expect((await checkSigners(header, recover("ab>a6 c>c1"))).holds).toBe(true);
  expect((await checkSigners(header, recover("b>b6"))).holds).toBe(false);
});
