/** Funds each of a client's jobs once, and reports any job that was funded but not fully posted. */
import { RefusedError } from "../../../node/client/errors.ts";
import { UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import type { Account } from "../jobs/account.ts";
import type { JobView } from "../jobs/show.ts";
import type { Market } from "../worker/market.ts";
import { refuse } from "./fields.ts";

export type Payments = ReturnType<typeof createPayments>;
type Log = (message: string) => void;
type Job = { readonly id: string };
type PostJob = (account: Account) => Promise<Job>;

export function createPayments(account: Account, log: Log) {
  /**
   * The outcome of each job submission, keyed by the client's identifier for it. A client that repeats a call must not
   * pay twice.
   */
  const outcomes = new Map<string, string>();
  const postsInFlight = new Set<Promise<unknown>>();

  async function pay(names: readonly string[], post: PostJob): Promise<Job> {
    for (const name of names) {
      const outcome = outcomes.get(name);
      if (outcome !== undefined) refuse(409, "job.exists", `${name} is not paid again: ${outcome}`);
    }
    const record = (outcome: string) => {
      for (const name of names) outcomes.set(name, outcome);
    };
    record("it is being posted");
    let isSent = false;
    const send: Account["send"] = (...args) => {
      isSent = true;
      return account.send(...args);
    };
    try {
      const job = await post({ ...account, send });
      record(`it is the job ${job.id}`);
      return job;
    } catch (error) {
      const isRefused = error instanceof RefusedError || error instanceof UsageError;
      if (isSent && !isRefused) {
        record(describeError(error));
        // Log the error too, because the client may have disconnected.
        log(`a post may have been paid: ${describeError(error)}`);
        throw error;
      }
      for (const name of names) outcomes.delete(name);
      if (isRefused) throw error;
      return refuse(503, "funding.unsent", `nothing was paid: ${describeError(error)}`);
    }
  }

  return {
    /**
     * Funds and posts a job at most once.
     * @param names the client's identifiers for this submission
     */
    payOnce(names: readonly string[], post: PostJob): Promise<Job> {
      const paid = pay(names, post);
      postsInFlight.add(paid);
      return paid.finally(() => postsInFlight.delete(paid));
    },
    /** Waits for the job submissions that are in flight. */
    async finish(): Promise<void> {
      if (postsInFlight.size > 0) log("waiting for paid jobs to be posted before exiting");
      await Promise.allSettled(postsInFlight);
    },
  };
}

const pageSize = 200;

/** Reports jobs that an adapter funded but did not describe before it was killed. Never rejects. */
export async function reportHalfPostedJobs(market: Pick<Market, "call" | "address">, log: Log) {
  try {
    for (let skip = 0; ; skip += pageSize) {
      const page = { skip: `${skip}`, limit: `${pageSize}` };
      const query = { creator: market.address, status: "open", ...page };
      const jobs = await market.call<readonly JobView[]>("GET /api/v1/jobs", { query });
      for (const { id, kind, isPostponed } of jobs) {
        if (kind !== null || isPostponed) continue;
        log(
          `${id} is funded, but has no description: "job cancel ${id}" and "job settle ${id}" with this --key refund it`,
        );
      }
      if (jobs.length < pageSize) return;
    }
  } catch (error) {
    log(`could not check for partly posted jobs: ${describeError(error)}`);
  }
}
