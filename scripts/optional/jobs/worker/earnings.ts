/**
 * Collects a worker's earnings. Nobody is obliged to settle a job, and after a month its creator can reclaim the
 * reward. So the worker itself submits the members' proof to the contract as soon as the proof exists.
 */
import { setTimeout as pause } from "node:timers/promises";
import * as Value from "ox/Value";
import type { Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { describeError } from "../../../lib/failure.ts";
import { createViemActions } from "../../../lib/viem.ts";
import { type Account, fundOnDevelopmentChain } from "../account.ts";
import { hasVersion } from "../book.ts";
import { settleJob } from "../settleJob.ts";
import type { Market } from "./market.ts";

export type EarningsContext = {
  readonly market: Market;
  /**
   * Pays for the transactions. It is the worker's own account, or a separate account if the worker runs beside a
   * member.
   */
  readonly account: Account;
  /** The cluster's chain. */
  readonly rpc: Endpoint;
  readonly log: (message: string) => void;
};

type DecidedJob = {
  readonly id: string;
  readonly status: string;
  readonly isHalved: boolean;
  readonly worker: string | null;
  readonly reward: string;
  readonly token: string | null;
  readonly chain: { readonly book: string } | null;
};

const pollIntervalMs = 10_000;
const jobsMax = 200;
/** Gas limit of the whole transaction that settles a job, including the payment of a fee to the staking contract. */
const settleGas = 250_000n;

/**
 * Settles jobs until `ending` is aborted, and once more after that. Never rejects: each failure is logged once, and
 * retried.
 */
export async function settleEarnings(
  earnings: EarningsContext,
  ending: AbortSignal,
): Promise<void> {
  const reported = new Set<string>();
  const log = (message: string) => {
    if (!reported.has(message)) earnings.log(message);
    reported.add(message);
  };
  for (let isLast = false; !isLast;) {
    isLast = ending.aborted;
    await settleDecided({ ...earnings, log }).catch((error: unknown) => {
      log(`could not fetch earnings: ${describeError(error)}`);
      // Another attempt would only delay the worker's exit by the same timeout.
      isLast = ending.aborted;
    });
    if (!isLast) await pause(pollIntervalMs, undefined, { signal: ending }).catch(() => undefined);
  }
}

async function settleDecided(earnings: EarningsContext): Promise<void> {
  const { market, log } = earnings;
  const query = { worker: market.address, unsettled: "true", limit: `${jobsMax}` };
  const decided = await market.call<readonly DecidedJob[]>("GET /api/v1/jobs", { query });
  for (const job of decided) {
    const isEarned = job.status === "confirmed" || job.isHalved;
    if (!isEarned || job.worker !== market.address || job.chain === null) continue;
    try {
      const obstacle = await findObstacle(job, earnings);
      if (obstacle === null) {
        await settleJob({ ...earnings, book: job.chain.book }, job.id);
        log(`${job.id}: its reward is paid`);
      } else {
        log(`${job.id}: ${obstacle}; anyone can settle it, by "job settle ${job.id}"`);
      }
    } catch (error) {
      log(`${job.id}: not settled yet: ${describeError(error)}`);
    }
  }
}

/** @returns the reason not to pay for the transaction; null: there is none */
async function findObstacle(
  job: DecidedJob,
  { account, rpc }: EarningsContext,
): Promise<string | null> {
  if (job.isHalved && job.chain !== null && !(await hasVersion(rpc, job.chain.book))) {
    return "its contract cannot split a reward, and refunds the creator";
  }
  const cost = settleGas * (await createViemActions(rpc).getGasPrice());
  const earned = BigInt(job.reward) / (job.isHalved ? 2n : 1n);
  if (job.token === null && earned < cost) return "settling it would cost more than the reward";
  if ((await account.balance()) >= cost || (await fundOnDevelopmentChain(account, rpc)))
    return null;
  return `${account.address} needs ${Value.formatEther(cost)} coins to settle it`;
}
