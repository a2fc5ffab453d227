/**
 * Decides a job's result when no single worker is trusted: the number of workers that the creator requested must
 * produce the same result. They run the job one after another, so no work is wasted once the result is known.
 *
 * Safety assumes: the agreeing workers are not one person with several keys.
 */
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { sortedJson } from "../../services/typedCall.ts";
import type { Job, SubmittedResult } from "./schema.ts";

export type Submission = {
  readonly result: readonly string[];
  readonly exitCode: number;
  readonly output?: string | undefined;
  readonly names?: readonly string[] | undefined;
};

/** After this many conflicting results, the job fails, because it is probably not deterministic. */
const dissentMax = 2;

/**
 * The digest on which workers have to agree. It covers the exit code and the result files, or the text output if there
 * are no files.
 */
export function digestResult({ result, exitCode, output = "" }: Submission): string {
  const outcome = { result, exitCode, ...(result.length === 0 && { output }) };
  return Hash.keccak256(Hex.fromString(sortedJson(outcome)));
}

export function digestNames({ names }: Submission): Pick<SubmittedResult, "namesDigest"> {
  if (names === undefined) return {};
  return { namesDigest: Hash.keccak256(Hex.fromString(sortedJson(names))) };
}

/** Whether the file names of the last result have enough agreement, by the same rule as the files themselves. */
export function agreeOnNames(job: JobResults): boolean {
  const lastResult = job.answers.at(-1);
  const agreeing =
    findAgreeingResults(job)?.filter(
      ({ namesDigest }) => namesDigest === lastResult?.namesDigest,
    ) ?? [];
  return lastResult?.isVerified === true || agreeing.length >= job.replication;
}

type JobResults = Pick<Job, "answers" | "replication">;

/**
 * Returns the submissions that match the last result, if there are enough of them; otherwise null. One verified worker
 * is enough.
 */
export function findAgreeingResults({
  answers,
  replication,
}: JobResults): readonly SubmittedResult[] | null {
  const lastResult = answers.at(-1);
  const agreeing = answers.filter(({ digest }) => digest === lastResult?.digest);
  return lastResult?.isVerified || agreeing.length >= replication ? agreeing : null;
}

export function hasTooMuchDissent({ answers, replication }: JobResults): boolean {
  return answers.length >= replication + dissentMax;
}

/**
 * The contract pays only one worker, so the payee is drawn at random: finishing second is worth as much as finishing
 * first. The seed is the time at which the last result arrived. If the seed were known earlier, somebody could choose a
 * time or a key that wins.
 */
export function drawPayee(answers: readonly SubmittedResult[], nowMs: number): string | null {
  const randomValue = BigInt(Hash.keccak256(Hex.fromString(String(nowMs))));
  return answers[Number(randomValue % BigInt(answers.length))]?.worker ?? null;
}
