/** Funds each of a client's jobs once, and leaves none half posted without saying so. */
import { RefusedError } from "../../../node/client/errors.ts";
import { UsageError } from "../../lib/command.ts";
import { reasonOf } from "../../lib/failure.ts";
import type { Account } from "../jobs/account.ts";
import type { Shown } from "../jobs/show.ts";
import type { Market } from "../worker/market.ts";
import { refuse } from "./fields.ts";

export type Payments = ReturnType<typeof paymentsBy>;
type Say = (sentence: string) => void;
type Job = { readonly id: string };
type Post = (account: Account) => Promise<Job>;

export function paymentsBy(account: Account, say: Say) {
  /** What became of each post that its client has named. A client that repeats a call must not pay twice. */
  const fates = new Map<string, string>();
  const running = new Set<Promise<unknown>>();

  async function pay(names: readonly string[], post: Post): Promise<Job> {
    for (const name of names) {
      const fate = fates.get(name);
      if (fate !== undefined) refuse(409, "job.exists", `${name} is not paid again: ${fate}`);
    }
    const note = (fate: string) => {
      for (const name of names) fates.set(name, fate);
    };
    note("it is being posted");
    let isSent = false;
    const send: Account["send"] = (...given) => {
      isSent = true;
      return account.send(...given);
    };
    try {
      const job = await post({ ...account, send });
      note(`it is the job ${job.id}`);
      return job;
    } catch (error) {
      const isRefused = error instanceof RefusedError || error instanceof UsageError;
      if (isSent && !isRefused) {
        note(reasonOf(error));
        // The client may be gone.
        say(`a post may have been paid: ${reasonOf(error)}`);
        throw error;
      }
      for (const name of names) fates.delete(name);
      if (isRefused) throw error;
      return refuse(503, "funding.unsent", `nothing was paid: ${reasonOf(error)}`);
    }
  }

  return {
    /** @param names by which the client knows this post */
    once(names: readonly string[], post: Post): Promise<Job> {
      const paid = pay(names, post);
      running.add(paid);
      return paid.finally(() => running.delete(paid));
    },
    /** Waits for the posts that have begun. */
    async finish(): Promise<void> {
      if (running.size > 0) say("it ends once the jobs that it has paid for are posted");
      await Promise.allSettled(running);
    },
  };
}

const pageSize = 200;

/** Names the jobs that an adapter paid for, and was killed before it described them. Never rejects. */
export async function sayHalfPosted(market: Pick<Market, "ask" | "address">, say: Say) {
  try {
    for (let skip = 0; ; skip += pageSize) {
      const page = { skip: `${skip}`, limit: `${pageSize}` };
      const query = { creator: market.address, status: "open", ...page };
      const jobs = await market.ask<readonly Shown[]>("GET /api/v1/jobs", { query });
      for (const { id, kind, isPostponed } of jobs) {
        if (kind !== null || isPostponed) continue;
        say(
          `${id} is funded, but has no description: "job cancel ${id}" and "job settle ${id}" with this --key refund it`,
        );
      }
      if (jobs.length < pageSize) return;
    }
  } catch (error) {
    say(`it is not known whether earlier posts are whole: ${reasonOf(error)}`);
  }
}
