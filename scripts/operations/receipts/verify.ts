/**
 * Checks a receipt against the contract's roster, step by step and offline.
 *
 * Safety assumes: what certificate.ts does, and that SHA-256 holds.
 */
import { z } from "zod";
import { rootOfPath } from "../../../node/src/consensus/checkpoints/merkle.ts";
import { type Entry, readEntry } from "../../../node/src/consensus/state/entry.ts";
import { type Receipt, receiptSchema } from "../../../node/src/runtime/proofs/receipt.ts";
import { sha256Bytes, sha256Chain, sha256Tree } from "../../../node/src/storage/digest.ts";
import { hasItsValues } from "../../../node/src/store/writes.ts";
import { readJson } from "../../lib/readJson.ts";
import {
  checkCertificate,
  checkCluster,
  digits,
  failed,
  type Judged,
  judged,
  ok,
  type StepTaken,
} from "./certificate.ts";
import type { SavedRoster } from "./roster.ts";

export type Verdict = Judged & {
  /** null when the bytes are not an entry. */
  readonly entry: Entry | null;
};

/** @param text JSON, as `GET /receipts/{index}` answers it */
export async function verifyReceipt(text: string, roster: SavedRoster): Promise<Verdict> {
  const read = readJson(text, receiptSchema);
  if (!read.ok) {
    const expected = "a receipt, as GET /receipts/{index} answers it";
    return {
      ...judged([failed("format", whyNot(text, expected, read.problem))], null),
      entry: null,
    };
  }
  const receipt = read.value;
  const entry = entryOf(receipt);
  const steps = [
    ok("format", `a receipt of format ${receipt.format}`),
    checkCluster(receipt, roster),
    checkEntry(receipt, entry),
    checkPath(receipt, entry),
    ...(await checkCertificate(receipt, roster)),
  ];
  return { ...judged(steps, receipt), entry };
}

/** The answer of a node that refuses a receipt. */
const refusalSchema = z.object({ code: z.string(), detail: z.string(), outcome: z.string() });

export function whyNot(text: string, expected: string, problem: string): string {
  const refusal = readJson(text, refusalSchema);
  if (!refusal.ok) return `expected ${expected}: ${problem}`;
  const { code, detail } = refusal.value;
  return `this is the node's error ${code}, not a receipt: ${detail}`;
}

function checkEntry({ index, term: inTerm }: Receipt, entry: Entry | null): StepTaken {
  if (entry === null) return failed("entry", "the bytes are not a log entry");
  const own = `entry ${entry.index} of term ${entry.term}`;
  if (entry.body.kind === "command" && !hasItsValues(entry.body.payload, sha256Bytes))
    return failed("entry", `${own}: its values are not those it was hashed with`);
  return entry.index === index && entry.term === inTerm
    ? ok("entry", `${own}, hash ${entry.hash}`)
    : failed("entry", `expected entry ${index} of term ${inTerm}, the bytes say ${own}`);
}

function checkPath(
  { index, prevHash, entry, path, checkpoint }: Receipt,
  read: Entry | null,
): StepTaken {
  const entryHash = read?.hash ?? sha256Chain(digits(prevHash), bytesOf(entry));
  const place = { index, size: checkpoint.index, entryHash };
  const root = rootOfPath(place, path.map(digits), sha256Tree);
  const where = `entry ${index} of ${checkpoint.index}`;
  if (root === digits(checkpoint.logRoot)) {
    return ok("Merkle path", `${path.length} hashes lead from ${where} to the log root ${root}`);
  }
  const reached = root === null ? `a path of ${path.length} hashes has no place there` : root;
  return failed("Merkle path", `${where}: expected root ${checkpoint.logRoot}, got ${reached}`);
}

function entryOf({ entry, prevHash }: Receipt): Entry | null {
  return readEntry(bytesOf(entry), digits(prevHash), sha256Chain);
}

const bytesOf = (hex: string): Uint8Array => Buffer.from(hex.slice(2), "hex");
