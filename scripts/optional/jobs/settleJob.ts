/** Settles a job's reward with the members' signatures, which anybody may submit. */
import { setTimeout as pause } from "node:timers/promises";
import { RefusedError } from "../../../node/client/errors.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { setProgress } from "../../lib/progress.ts";
import type { Account } from "./account.ts";
import { claim, expire, hasVersion, readCredit, settle } from "./book.ts";
import type { Market } from "./worker/market.ts";

type JobFunding = {
  readonly creator: string;
  readonly token: string | null;
  readonly chain: { readonly funding: string; readonly closedIn: string | null } | null;
};
export type Settlement = {
  /** The account that is paid: the worker's, or the creator's if it gets the money back. */
  readonly paid: string;
  readonly outcome: "confirmed" | "halved" | "refunded";
};

const decisionTimeoutMs = 60_000;
const pollMs = 500;

/** @throws Error if the cluster has not decided */
export async function settleJob(
  {
    market,
    account,
    rpc,
    book,
  }: {
    readonly market: Market;
    readonly account: Account;
    readonly rpc: Endpoint;
    readonly book: string;
  },
  id: string,
): Promise<Settlement> {
  const { creator, token, chain } = await market.call<JobFunding>("GET /api/v1/jobs/:id", {
    params: { id },
  });
  if (chain === null) throw new Error(`${id} has no reward: expected a job funded on the chain`);
  const settlementPath = `${book}/${id.slice(1)}/${chain.funding}`;
  const proof = await waitForProof(market, `dstack-cluster/jobs/settlements/${settlementPath}`);
  const { held } = JSON.parse(proof) as { held: { value: { base64: string } } | null };
  if (held === null)
    throw new Error(
      `${id} is not decided yet: expected it to be confirmed or closed; "job confirm ${id}" accepts its result`,
    );
  const text = Buffer.from(held.value.base64, "base64").toString("utf8");
  const { outcome, worker = null } = JSON.parse(text) as {
    readonly outcome: Settlement["outcome"];
    readonly worker?: string;
  };
  if (outcome === "halved" && !(await hasVersion(rpc, book))) {
    if (chain.closedIn === null) {
      await expire(account, book, id).catch((cause: unknown) => {
        const when = "a day after deadline and review: run this again then";
        throw new Error(`${id}: its contract refunds the creator ${when}`, { cause });
      });
    }
    const credit = { recipient: creator, token };
    if ((await readCredit(rpc, book, credit)) > 0n) await claim(account, book, credit);
    return { paid: creator, outcome: "refunded" };
  }
  // The job's worker may have settled it first.
  if (chain.closedIn === null) await settle(account, book, { id, worker, proof });
  const paid = worker ?? creator;
  for (const recipient of outcome === "halved" ? [paid, creator] : [paid]) {
    const credit = { recipient, token };
    if ((await readCredit(rpc, book, credit)) > 0n) await claim(account, book, credit);
  }
  return { paid, outcome };
}

/** Members sign the decision some seconds after it was written. */
async function waitForProof(market: Market, key: string): Promise<string> {
  setProgress("Waiting for the members to sign their decision");
  const deadlineMs = performance.now() + decisionTimeoutMs;
  for (;;) {
    const proof = await market.proof(key).catch((error: unknown) => {
      // Only root gets a proof that a decision does not exist.
      if (error instanceof RefusedError && [401, 403].includes(error.status))
        return '{"held":null}';
      throw error;
    });
    const { held } = JSON.parse(proof) as { readonly held: unknown };
    if (held !== null || performance.now() > deadlineMs) return proof;
    await pause(pollMs);
  }
}
