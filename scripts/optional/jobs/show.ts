/** Shows a creator the state of a job. */

import * as Value from "ox/Value";
import { RefusedError } from "../../../node/client/index.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { attemptsMax } from "../../../node/src/optional/jobs/lifecycle.ts";
import { columns } from "../../lib/columns.ts";
import { toPlainText } from "../../lib/programOutput.ts";
import { readJobFee } from "./book.ts";
import { resolveResultPaths, type UnwrittenPath, writeResult } from "./result.ts";
import type { Content } from "./worker/content.ts";
import type { Market } from "./worker/market.ts";

export type JobView = {
  readonly id: string;
  readonly status: string;
  readonly creator: string;
  /** null: its description has not reached the cluster. */
  readonly kind?: string | null;
  /** The worker that has the job, or had it last. */
  readonly worker: string | null;
  /** In percent. */
  readonly progress: number;
  /** The worker's pay, in the token's smallest unit. `token` is null for the chain's own coin. */
  readonly reward: string;
  readonly token: string | null;
  /** When the job's current state times out, in seconds since the Unix epoch. */
  readonly endsAt: number;
  /** The CIDs of the result files. */
  readonly result: readonly string[];
  /** The paths of the result files in `/output`; null if the worker reported none. */
  readonly resultNames: readonly string[] | null;
  /** Whether the job is waiting for the jobs in `after`, or for the time `notBefore` (in seconds). */
  readonly isPostponed?: boolean;
  readonly after?: readonly string[];
  readonly afterState?: string;
  readonly notBefore?: number | null;
  readonly lastError: string | null;
  /** Workers that have failed to run the job, or stopped responding. */
  readonly failedBy?: readonly string[];
  readonly disputeReason: string | null;
  /** `book`: the contract that has its money; `closedIn`: the transaction that paid it out, or null. */
  readonly chain: { readonly book: string; readonly closedIn: string | null } | null;
};
export type JobDetails = JobView & {
  /** The job's output; null: not known. */
  readonly output: string | null;
  /** The fee, in percent of the creator's total payment; null if it could not be read from the chain. */
  readonly feePercent: number | null;
  /** Paths that `--dir` left out; absent if there are none. */
  readonly unwritten?: readonly UnwrittenPath[];
};

export const fetchJob = (market: Pick<Market, "call">, id: string): Promise<JobView> =>
  market.call<JobView>("GET /api/v1/jobs/:id", { params: { id } });

/** null if no result was submitted with its output. */
export function fetchOutput(market: Pick<Market, "call">, id: string): Promise<string | null> {
  return market
    .call<{ readonly output: string }>("GET /api/v1/jobs/:id/output", { params: { id } })
    .then((response) => response.output)
    .catch((error: unknown) => {
      if (error instanceof RefusedError && error.status === 404) return null;
      throw error;
    });
}

type InspectContext = {
  readonly market: Pick<Market, "call">;
  readonly content: Content;
  readonly rpc: Endpoint;
};

/** @param dir folder for the files of the result; without it, none are written */
export async function inspectJob(
  { market, content, rpc }: InspectContext,
  { id, dir, byCid }: { readonly id: string; readonly dir?: string; readonly byCid?: boolean },
): Promise<JobDetails> {
  const job = await fetchJob(market, id);
  const output = await fetchOutput(market, id);
  const files = byCid ? { result: job.result, resultNames: null } : job;
  const unwritten = dir === undefined ? [] : await writeResult(content, files, dir);
  const { chain } = job;
  const feePercent = chain === null ? 0 : await readJobFee(rpc, chain.book, id).catch(() => null);
  return { ...job, output, feePercent, ...(unwritten.length > 0 && { unwritten }) };
}

export function formatJob(job: JobDetails): string {
  const { id, status, worker, progress, reward, token, feePercent } = job;
  const { lastError, disputeReason, output, unwritten = [] } = job;
  const rewardText = token === null ? Value.formatEther(BigInt(reward)) : `${reward} of ${token}`;
  const rows: readonly (readonly [string, string | null])[] = [
    ["state", `${status}: ${formatNextStep(job)}`],
    ["worker", worker],
    ["progress", `${progress} %`],
    [
      "reward",
      `${rewardText}${feePercent ? `, after a fee of ${feePercent} % set by governance` : ""}`,
    ],
    ["last error", lastError],
    ["dispute", disputeReason],
    ...resolveResultPaths(job).map(
      ({ cid, path }) => ["result", path === cid ? cid : `${cid}  ${path}`] as const,
    ),
    ...unwritten.map(({ path, reason }) => ["only by CID", `${path}: ${reason}`] as const),
  ];
  const filledRows = rows.flatMap(([name, text]) => (text ? [[name, text]] : []));
  const outputLines =
    output === null || output === "" ? [] : ["output:", toPlainText(output).trimEnd()];
  return [id, ...columns(filledRows), ...outputLines].join("\n");
}

function formatDependencies({ after = [], afterState, notBefore }: JobView): string {
  const jobs = after.length === 0 ? [] : [`for ${after.join(", ")} to be ${afterState}`];
  const time = notBefore ? [`until ${new Date(notBefore * 1_000).toISOString()}`] : [];
  return [...jobs, ...time].join(" and ");
}

function formatNextStep(job: JobView): string {
  const { id, kind, status, endsAt, chain, failedBy = [] } = job;
  // A creator can set a deadline beyond the range of `Date`.
  const until = endsAt > 8.64e12 ? "for ever" : `until ${new Date(endsAt * 1_000).toISOString()}`;
  switch (status) {
    case "open": {
      if (kind === null) {
        return `it has no description yet, so no worker can start it; "job cancel ${id}" cancels it`;
      }
      if (job.isPostponed)
        return `waiting ${formatDependencies(job)}; a result can be submitted ${until}`;
      const countAttempts = (worker: string) => failedBy.filter((each) => each === worker).length;
      const excludedWorkers = [...new Set(failedBy)].filter(
        (worker) => countAttempts(worker) >= attemptsMax,
      );
      const exclusionNote =
        excludedWorkers.length === 0 ? "" : ` other than ${excludedWorkers.join(", ")}`;
      return `waiting for a worker${exclusionNote}; a result can be submitted ${until}`;
    }
    case "submitted":
      return `review the result ${until}; then it is ${chain === null ? "confirmed" : "paid"} unless you dispute it`;
    case "disputed":
      return `an arbiter can decide ${until}; then the worker and the creator each get half of the reward`;
    case "confirmed":
    case "cancelled":
    case "failed":
    case "expired":
      if (chain === null) return "the job is closed";
      return chain.closedIn === null
        ? `"job settle ${id}" pays out the reward`
        : `the reward was paid out in ${chain.closedIn}`;
    default:
      return `a result can be submitted ${until}`;
  }
}
