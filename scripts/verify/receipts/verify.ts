/**
 * Checks a receipt against the contract's roster, step by step and offline.
 *
 * Safety assumes: the same as certificate.ts, and that SHA-256 is secure.
 */
import { z } from "zod";
import { rootOfPath } from "../../../node/src/consensus/checkpoints/merkle.ts";
import { type Entry, readEntry } from "../../../node/src/consensus/state/entry.ts";
import { type Receipt, receiptSchema } from "../../../node/src/runtime/proofs/receipt.ts";
import { sha256Bytes, sha256Chain, sha256Tree } from "../../../node/src/storage/digest.ts";
import { valuesMatchHashes } from "../../../node/src/store/writes.ts";
import { readJson } from "../../lib/readJson.ts";
import {
  type CertificateVerdict,
  checkCluster,
  failed,
  ok,
  toHash,
  toVerdict,
  type VerificationStep,
} from "./certificate.ts";
import { judgeClaim } from "./history.ts";
import type { SavedRoster } from "./roster.ts";

export type Verdict = CertificateVerdict & {
  /** null when the bytes are not an entry. */
  readonly entry: Entry | null;
};

/** @param text JSON, as `GET /receipts/{index}` returns it */
export async function verifyReceipt(text: string, roster: SavedRoster): Promise<Verdict> {
  const parsed = readJson(text, receiptSchema);
  if (!parsed.ok) {
    const expected = "a receipt, as GET /receipts/{index} returns it";
    return {
      ...toVerdict([failed("format", explainFormatError(text, expected, parsed.problem))], null),
      entry: null,
    };
  }
  const receipt = parsed.value;
  const entry = decodeReceiptEntry(receipt);
  const steps = [
    ok("format", `a receipt of format ${receipt.format}`),
    checkCluster(receipt, roster),
    checkEntry(receipt, entry),
    checkPath(receipt, entry),
  ];
  const claim = { kind: "receipt", index: receipt.index, steps } as const;
  return { ...(await judgeClaim(claim, receipt, roster)), entry };
}

/** The response of a node that refuses a receipt. */
const refusalSchema = z.object({ code: z.string(), detail: z.string(), outcome: z.string() });

export function explainFormatError(text: string, expected: string, problem: string): string {
  const refusal = readJson(text, refusalSchema);
  if (!refusal.ok) return `expected ${expected}: ${problem}`;
  const { code, detail } = refusal.value;
  return `this is the node's error ${code}, not a receipt: ${detail}`;
}

function checkEntry({ index, term: inTerm }: Receipt, entry: Entry | null): VerificationStep {
  if (entry === null) return failed("entry", "the bytes are not a log entry");
  const actual = `entry ${entry.index} of term ${entry.term}`;
  if (entry.body.kind === "command" && !valuesMatchHashes(entry.body.payload, sha256Bytes))
    return failed("entry", `${actual}: its values do not match their hashes`);
  return entry.index === index && entry.term === inTerm
    ? ok("entry", `${actual}, hash ${entry.hash}`)
    : failed("entry", `expected entry ${index} of term ${inTerm}, the bytes say ${actual}`);
}

function checkPath(
  { index, prevHash, entry, path, checkpoint }: Receipt,
  decodedEntry: Entry | null,
): VerificationStep {
  const entryHash = decodedEntry?.hash ?? sha256Chain(toHash(prevHash), fromHex(entry));
  const leaf = { index, size: checkpoint.index, entryHash };
  const root = rootOfPath(leaf, path.map(toHash), sha256Tree);
  const position = `entry ${index} of ${checkpoint.index}`;
  if (root === toHash(checkpoint.logRoot)) {
    return ok("Merkle path", `${path.length} hashes lead from ${position} to the log root ${root}`);
  }
  const computedRoot =
    root === null ? `a path of ${path.length} hashes, which does not fit that position` : root;
  return failed(
    "Merkle path",
    `${position}: expected root ${checkpoint.logRoot}, got ${computedRoot}`,
  );
}

function decodeReceiptEntry({ entry, prevHash }: Receipt): Entry | null {
  return readEntry(fromHex(entry), toHash(prevHash), sha256Chain);
}

const fromHex = (hex: string): Uint8Array => Buffer.from(hex.slice(2), "hex");
