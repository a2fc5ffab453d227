/** Scores an eligible worker for a job, as a weighted sum of four merits that each range from 0 to 1. */

import { type Amounts, countReplicas, freeShare, type Room } from "./room.ts";
import type { Job, Weights, Worker } from "./types.ts";

export type Host = {
  readonly worker: Worker;
  readonly merits: Omit<Weights, "load">;
  readonly workerRoom: Room;
  /** Shared by all workers of the group. */
  readonly groupRoom: Room;
};

/**
 * The latency in milliseconds at which the latency merit is one half. It is also assumed for workers whose latency is
 * unknown.
 */
const referenceLatencyMs = 100;

/** @param workers the workers whose prices are compared */
export function createMeritCalculator(
  workers: readonly Worker[],
): (worker: Worker) => Host["merits"] {
  const prices = workers.flatMap(({ price }) => (price > 0 ? [price] : [])).sort((a, b) => a - b);
  // The median, so that one absurd price does not make all others look equal.
  const median = prices[Math.floor(prices.length / 2)] ?? 1;
  const highestPrice = prices.at(-1) ?? 1;
  return ({ latencyMs, verified, reputation, price }) => ({
    latency: 1 / (1 + (latencyMs ?? referenceLatencyMs) / referenceLatencyMs),
    // Verification and reputation each make up half, so an unverified worker always has less trust than a newly
    // verified one.
    trust: ((verified ? 1 : 0) + reputation / 1000) / 2,
    cost: 1 / (1 + (price > 0 ? price : highestPrice) / median),
  });
}

/** @param needs the resources that are about to be allocated on the worker */
export function loadMerit({ workerRoom, groupRoom }: Host, needs: Amounts): number {
  return (freeShare(workerRoom, needs) + freeShare(groupRoom, needs)) / 2;
}

/** @returns -1 to 1 */
export function computeScore(host: Host, needs: Amounts, weights: Weights): number {
  const { latency, trust, cost } = host.merits;
  const sum =
    weights.latency * latency +
    weights.load * loadMerit(host, needs) +
    weights.trust * trust +
    weights.cost * cost;
  return sum / totalWeight(weights);
}

function totalWeight({ latency, load, trust, cost }: Weights): number {
  return Math.abs(latency) + Math.abs(load) + Math.abs(trust) + Math.abs(cost) || 1;
}

/**
 * The anti-affinity penalty. Each replica of the same workload counts once if it is in the worker's group, and twice if
 * it is on the worker itself.
 */
export function colocationPenalty({ workerRoom, groupRoom }: Host, { replicaOf }: Job): number {
  return replicaOf === undefined
    ? 0
    : countReplicas(workerRoom, replicaOf) + countReplicas(groupRoom, replicaOf);
}
