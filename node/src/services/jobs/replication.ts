/**
 * Decides on a job's result if no single worker is trusted: as many workers as the creator asked for have to get the
 * same result. They do the job one after the other, so nobody works once the result is known.
 *
 * Safety assumes: the agreeing workers are not one person with several keys.
 */
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { sortedJson } from "../typedCall.ts";
import type { Job, SubmittedResult } from "./schema.ts";

export type Submission = {
  readonly result: readonly string[];
  readonly exitCode: number;
  readonly output?: string | undefined;
  readonly names?: readonly string[] | undefined;
};

/** After so many dissenting results, the job is given up: it may give another result each time. */
const dissentMax = 2;

/** The digest that has to agree: of the files, or without files of the output. */
export function digestResult({ result, exitCode, output = "" }: Submission): string {
  const outcome = { result, exitCode, ...(result.length === 0 && { output }) };
  return Hash.keccak256(Hex.fromString(sortedJson(outcome)));
}

export function digestNames({ names }: Submission): Pick<SubmittedResult, "namesDigest"> {
  if (names === undefined) return {};
  return { namesDigest: Hash.keccak256(Hex.fromString(sortedJson(names))) };
}

/** Whether the names of the last result's files are as certain as the files. */
export function agreeOnNames(job: JobResults): boolean {
  const last = job.answers.at(-1);
  const same =
    findAgreeingResults(job)?.filter(({ namesDigest }) => namesDigest === last?.namesDigest) ?? [];
  return last?.isVerified === true || same.length >= job.replication;
}

type JobResults = Pick<Job, "answers" | "replication">;

/** The workers that agree with the last result, if they are enough. A verified worker is enough by itself. */
export function findAgreeingResults({
  answers,
  replication,
}: JobResults): readonly SubmittedResult[] | null {
  const last = answers.at(-1);
  const same = answers.filter(({ digest }) => digest === last?.digest);
  return last?.isVerified || same.length >= replication ? same : null;
}

export function hasTooMuchDissent({ answers, replication }: JobResults): boolean {
  return answers.length >= replication + dissentMax;
}

/**
 * The contract pays only one worker, so it is drawn by lot: being second is worth as much as being first. The lot is
 * the time at which the last result arrived. If it were known earlier, somebody could choose a time or a key that wins.
 */
export function drawPayee(answers: readonly SubmittedResult[], nowMs: number): string | null {
  const lot = BigInt(Hash.keccak256(Hex.fromString(String(nowMs))));
  return answers[Number(lot % BigInt(answers.length))]?.worker ?? null;
}
