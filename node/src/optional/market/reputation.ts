/**
 * A worker's reputation. Only this file changes a score. Each change adds a row to the worker's history, and the score
 * is the sum of those changes.
 */
import type { TimerContext } from "../../framework/service.ts";
import {
  type ClusterEventContext,
  recordClusterEvent,
} from "../../services/events/clusterEvents.ts";
import { type GovernedParameters, readEffectiveParameters } from "../governance/parameters.ts";
import type { parameterChanges } from "../governance/tables.ts";
import { changeId, type reputation, type Worker, type workers } from "./workers.ts";

type ReputationContext = Pick<
  TimerContext<
    {
      workers: typeof workers;
      reputation: typeof reputation;
      parameterChanges: typeof parameterChanges;
    },
    unknown
  >,
  "workers" | "reputation" | "parameterChanges" | "now"
> &
  ClusterEventContext;

export type ReputationEvent = {
  readonly job?: string;
  /** In the token's smallest unit. */
  readonly earned?: { readonly token: string; readonly amount: string };
} & (
  | { readonly reason: Exclude<keyof typeof deltas, "confirmed"> }
  /** `quality` is null if the creator gave no rating. */
  | { readonly reason: "confirmed"; readonly quality: number | null }
);

/** How each event changes a score, before it is clamped to 0 to 1000. */
const deltas = {
  registered: (rules: GovernedParameters) => rules.REPUTATION_FIRST,
  verified: (rules: GovernedParameters, score: number) =>
    Math.max(0, rules.REPUTATION_VERIFIED_LEAST - score),
  // Anyone can create a job and name a victim as its provider. So a creator's rating alone never lowers a score.
  confirmed: (rules: GovernedParameters, _score: number, quality: number | null) =>
    gainForQuality(rules, quality ?? 0),
  rejected: (rules: GovernedParameters) => -rules.REPUTATION_LOST_REJECTED,
  // A reported failure has no penalty, because the job is retried immediately, and the job itself may be at fault. A
  // worker that goes silent is penalized, because that wastes time.
  failed: () => 0,
  abandoned: (rules: GovernedParameters) => -rules.REPUTATION_LOST_ABANDONED,
  timedOut: (rules: GovernedParameters) => -rules.REPUTATION_LOST_TIMED_OUT,
} as const;

function gainForQuality(rules: GovernedParameters, quality: number): number {
  if (quality >= 90) return rules.REPUTATION_GAINED_QUALITY_90;
  if (quality >= 75) return rules.REPUTATION_GAINED_QUALITY_75;
  return quality >= 60 ? rules.REPUTATION_GAINED_QUALITY_60 : 0;
}

const failures: ReadonlySet<string> = new Set(["rejected", "failed", "abandoned", "timedOut"]);

/** @returns the worker after the change */
export function updateReputation(
  context: ReputationContext,
  worker: Worker,
  event: ReputationEvent,
): Worker {
  const { reason, job = null, earned } = event;
  const quality = event.reason === "confirmed" ? event.quality : null;
  const before = worker.reputation;
  const delta = deltas[reason](readEffectiveParameters(context.parameterChanges), before, quality);
  const score = Math.min(1000, Math.max(0, before + delta));
  const changes = worker.changes + 1;
  const updated = {
    ...worker,
    reputation: score,
    changes,
    jobsCompleted: worker.jobsCompleted + (reason === "confirmed" ? 1 : 0),
    jobsFailed: worker.jobsFailed + (failures.has(reason) ? 1 : 0),
    totalEarnings: earned === undefined ? worker.totalEarnings : addEarnings(worker, earned),
  };
  const change = {
    delta: score - before,
    reputation: score,
    reason,
    quality,
    job,
    atMs: context.now,
  };
  context.reputation.set(changeId(worker.address, changes), change);
  context.workers.set(worker.address, updated);
  const { address } = worker;
  if (reason === "registered") recordClusterEvent(context, "WorkerRegistered", { worker: address });
  if (reason === "verified")
    recordClusterEvent(context, "WorkerVerified", { worker: address, by: worker.verifiedBy });
  if (reason !== "registered" && score !== before) {
    recordClusterEvent(context, "ReputationUpdated", {
      worker: address,
      before,
      reputation: score,
      reason,
      job,
    });
  }
  return updated;
}

function addEarnings(
  { totalEarnings }: Worker,
  { token, amount }: NonNullable<ReputationEvent["earned"]>,
) {
  if (amount === "0") return totalEarnings;
  return { ...totalEarnings, [token]: `${BigInt(totalEarnings[token] ?? 0) + BigInt(amount)}` };
}
