/** A worker: it reports to the cluster, and runs as many jobs as it has room for. */
import { setTimeout as pause } from "node:timers/promises";
import { RefusedError } from "../../../../node/client/index.ts";
import type { Description } from "../../../../node/src/optional/jobs/schema.ts";
import type { Capabilities } from "../../../../node/src/optional/market/workers.ts";
import { describeError } from "../../../lib/failure.ts";
import { type Attempt, type AttemptOptions, type Outcome, startAttempt } from "./attempt.ts";
import type { Policy } from "./device/policy.ts";
import { watchDevice } from "./device/watch.ts";

export type WorkerOptions = AttemptOptions & {
  readonly capabilities: Capabilities;
  readonly contact: string | null;
  /** Minimum reward of a job, in wei. */
  readonly minReward: bigint;
  /** Decides when the worker may work, on a machine that its owner also uses; null to always work. */
  readonly policy: Policy | null;
  /** The worker exits after this many jobs; null for no limit. */
  readonly jobsMax: number | null;
  /** Once aborted, the worker accepts no more jobs, and finishes its current jobs. */
  readonly drainSignal: AbortSignal;
  /** Once aborted, the worker releases its current jobs. */
  readonly abortSignal: AbortSignal;
};

type Offer = { readonly id: string; readonly description?: Description };

const heartbeatMs = 10_000;
const pollIntervalMs = 1_000;
const lastHeartbeatTimeoutMs = 5_000;

/** @returns the outcomes of its jobs */
export async function runWorker(options: WorkerOptions): Promise<readonly Outcome[]> {
  const {
    market,
    capabilities,
    contact,
    minReward,
    policy,
    log,
    drainSignal,
    abortSignal,
    jobsMax,
  } = options;
  const whenIdle = policy !== null;
  const terms = { minReward: minReward.toString(), ...(contact && { contact }) };
  const registration = { capabilities, whenIdle, ...terms };
  const register = () => market.signedCall("POST /api/v1/workers/register", registration);
  await register();
  log(`registered as ${market.address}`);
  const attempts = new Map<string, Attempt>();
  const outcomes: Outcome[] = [];
  const acceptsJobs = () =>
    !drainSignal.aborted && (jobsMax === null || outcomes.length + attempts.size < jobsMax);
  const isFree = () => acceptsJobs() && (device?.isFree() ?? true);
  const sendHeartbeat = () =>
    market.signedCall("POST /api/v1/workers/heartbeat", { free: isFree() }).catch((error) => {
      // A worker that was unreachable for long is no longer registered.
      if (error instanceof RefusedError) register().catch(() => undefined);
    });
  const heartbeatTimer = setInterval(sendHeartbeat, heartbeatMs);
  const watchOptions = { log, attempts: () => attempts.values(), onChange: sendHeartbeat };
  const device = policy === null ? null : watchDevice({ policy, ...watchOptions });
  abortSignal.addEventListener("abort", () => {
    for (const attempt of attempts.values()) attempt.release();
  });

  while (acceptsJobs()) {
    if (isFree()) {
      for (const { id } of await fetchOffers(options)) {
        if (attempts.has(id) || !acceptsJobs()) continue;
        const newAttempt = startAttempt(id, options);
        attempts.set(id, newAttempt);
        void newAttempt.ended.then((outcome) => {
          attempts.delete(id);
          outcomes.push(outcome);
        });
      }
    }
    if (acceptsJobs())
      await pause(pollIntervalMs, undefined, { signal: drainSignal }).catch(() => undefined);
  }
  // Report that there is no free capacity from now on, so that no job is offered to this worker in vain.
  const lastHeartbeat = Promise.race([sendHeartbeat(), pause(lastHeartbeatTimeoutMs)]);
  await Promise.all([lastHeartbeat, ...[...attempts.values()].map(({ ended }) => ended)]);
  clearInterval(heartbeatTimer);
  device?.end();
  return outcomes;
}

async function fetchOffers({ market, log, drainSignal }: WorkerOptions): Promise<readonly Offer[]> {
  const request = { query: { worker: market.address }, signal: drainSignal };
  try {
    return await market.call<readonly Offer[]>("GET /api/v1/jobs/available", request);
  } catch (error) {
    if (!drainSignal.aborted) log(`could not fetch offers: ${describeError(error)}`);
    return [];
  }
}
