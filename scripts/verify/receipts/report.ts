/** Formats a verdict as text and as JSON. */
import type { Entry } from "../../../node/src/consensus/state/entry.ts";
import { describeEntryBody as contentIn } from "../../../node/src/runtime/calls/logPage.ts";
import { printable } from "../../../node/src/runtime/lib/printable.ts";
import type { Proof } from "../../../node/src/runtime/proofs/proof.ts";
import { columns } from "../../lib/columns.ts";
import type { NamesByWallet } from "../../lib/memberNames.ts";
import type { History, VerificationStep } from "./certificate.ts";
import type { ProofVerdict } from "./proof.ts";
import type { Verdict } from "./verify.ts";

export type EntryContent = {
  readonly kind: Entry["body"]["kind"];
  readonly index: number;
  readonly term: number;
  /** Milliseconds since the Unix epoch, as the leader noted it. */
  readonly time: number;
  /** The entry's content: for a command, what it wrote; null for a `mark` entry, at which replicas hash their state. */
  readonly content: unknown;
};

export function toEntryContent({ index, term, timeMs: time, body }: Entry): EntryContent {
  return { kind: body.kind, index, term, time, content: contentIn(body, () => true) };
}

export function formatVerdict(verdict: Verdict | ProofVerdict, names: NamesByWallet): string {
  const { steps, holds } = verdict;
  const conclusion = formatConclusion(verdict);
  const claim = formatSummary(verdict);
  // Somebody who reads only the first line must not take an unproven claim for a fact.
  const warning = holds || claim.length === 0 ? [] : [`${conclusion} Do not rely on its claim:`];
  return [...warning, ...claim, ...formatSteps(withSignerNames(steps, names)), "", conclusion]
    .map(printable)
    .join("\n");
}

const objections: Readonly<Record<History, string>> = {
  kept: "it is from before a recovery",
  abandoned: "it belongs to the history that a recovery abandoned",
  unknown: "it may belong to the history that a recovery abandoned",
};

function formatConclusion(verdict: Verdict | ProofVerdict): string {
  const { steps, holds, history } = verdict;
  const name = "proof" in verdict ? "proof" : "receipt";
  if (holds) return `The ${name} is valid.`;
  if (history !== undefined) return `The ${name} is authentic, but ${objections[history]}.`;
  const failures = steps.filter(({ result }) => result === "failed").map(({ step }) => step);
  return `The ${name} is not valid: ${failures.join(", ")}.`;
}

/** Puts a member's name before its wallet, wherever a step mentions one. */
export function withSignerNames(
  steps: readonly VerificationStep[],
  names: NamesByWallet,
): readonly VerificationStep[] {
  const withName = (wallet: string) =>
    names.has(wallet) ? `${names.get(wallet)} (${wallet})` : wallet;
  return steps.map((step) => ({
    ...step,
    detail: step.detail.replace(/0x[0-9a-f]{40}\b/g, withName),
  }));
}

export function formatSteps(steps: readonly VerificationStep[]): readonly string[] {
  const rows = steps.map(({ step, result, detail }) => [step, result, detail]);
  return columns([["step", "result", "details"], ...rows]);
}

export function verdictToJson(verdict: Verdict | ProofVerdict): object {
  const { holds, steps, history } = verdict;
  if (!("proof" in verdict)) {
    const entry = verdict.entry === null ? null : toEntryContent(verdict.entry);
    return { holds, history, steps, entry };
  }
  if (verdict.proof === null) return { holds, steps, key: null };
  const { key, held, revision, checkpoint } = verdict.proof;
  return { holds, history, steps, key, held, revision, index: checkpoint.index };
}

function formatSummary(verdict: Verdict | ProofVerdict): readonly string[] {
  if ("proof" in verdict) return verdict.proof === null ? [] : [describeProof(verdict.proof), ""];
  return verdict.entry === null ? [] : [describeEntry(toEntryContent(verdict.entry)), ""];
}

function describeProof({ key, held, revision, checkpoint }: Proof): string {
  const when = `At revision ${revision} (entry ${checkpoint.index} of the log)`;
  if (held === null) return `${when} the key ${formatBytes(key)} did not exist.`;
  return `${when} the key ${formatBytes(key)} had the value ${formatBytes(held.value)}, since revision ${held.modRevision}.`;
}

/** Longer values are truncated in the text output. --json shows them in full. */
const displayLengthMax = 256;

function formatBytes({ base64, text }: Proof["key"]): string {
  const fullText = text === undefined ? `base64 ${base64}` : JSON.stringify(text);
  return fullText.length <= displayLengthMax ? fullText : `${fullText.slice(0, displayLengthMax)}…`;
}

function describeEntry({ kind, index, term, time, content }: EntryContent): string {
  const contentText = content === null ? "" : ` ${JSON.stringify(content)}`;
  const when = new Date(time).toISOString();
  return `Entry ${index} of term ${term}, ${when}: ${kind}${contentText}`;
}
