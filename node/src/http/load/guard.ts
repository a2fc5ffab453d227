/** Admission control: admits only as many client calls as the service can handle without long queues. */
import { ClusterError } from "../../errors.ts";
import type { CallCapacity } from "../../runtime/api/liveReport.ts";
import { overloaded } from "../../runtime/calls/calls.ts";
import { createCommandBudget } from "../../runtime/calls/commandBudget.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import {
  type CallOutcome,
  type ConcurrencyBounds,
  type ConcurrencyLimit,
  createConcurrencyLimit,
} from "./concurrencyLimit.ts";

/** `callsMin` is enough to keep a cluster busy. An idle machine serves `callsMax` calls within `targetMs`. */
export const callLimits: ConcurrencyBounds = {
  callsMin: 64,
  callsInitial: 256,
  callsMax: 1_024,
  targetMs: 150,
  intervalMs: 100,
};

const fixedLimit = (calls: number): ConcurrencyBounds => ({
  ...callLimits,
  callsMin: calls,
  callsInitial: calls,
  callsMax: calls,
});

/**
 * A fixed limit for proofs. A proof waits for a checkpoint whatever the load, so its waiting time says nothing about
 * the load.
 */
const proofsMax = 32;

/** Each kind of call has its own limit: writes wait for disks, and reads for peers. */
export type Guard = {
  readonly service: NodeApi;
  readonly writes: ConcurrencyLimit;
  readonly reads: ConcurrencyLimit;
};

/** Wraps the service in concurrency limits. Its methods throw CallError overloaded before they start any work. */
export function guardService(
  service: NodeApi,
  limits: ConcurrencyBounds = callLimits,
  budget = createCommandBudget(),
): Guard {
  const nowMs = () => performance.now();
  const writes = createConcurrencyLimit(limits, nowMs);
  const reads = createConcurrencyLimit(limits, nowMs);
  const proofs = createConcurrencyLimit(fixedLimit(proofsMax), nowMs);

  /** @param bytes the size of a command; 0 for other calls */
  async function runLimited<T>(
    limit: ConcurrencyLimit,
    call: () => Promise<T>,
    bytes = 0,
  ): Promise<T> {
    if (!limit.hasCapacity()) throw overloaded(limit === proofs ? "slowCalls" : "calls");
    if (bytes > 0) budget.reserve(bytes);
    const startedMs = nowMs();
    let outcome: CallOutcome = "completed";
    limit.start();
    try {
      return await call();
    } catch (error) {
      outcome = classifyError(error);
      throw error;
    } finally {
      budget.release(bytes);
      // A call that an election made slow is not a sign of a queue.
      const wasLeaderless =
        outcome === "completed" && service.wasLeaderlessSince?.(startedMs) === true;
      limit.end(startedMs, wasLeaderless ? "leaderless" : outcome);
    }
  }

  return {
    writes,
    reads,
    service: {
      ...service,
      live: () => ({
        ...service.live(),
        calls: { writes: describeLimit(writes), reads: describeLimit(reads) },
      }),
      command: (...args) =>
        runLimited(writes, () => service.command(...args), args[0].command.length),
      query: (consistency, query) =>
        consistency === "linearizable"
          ? runLimited(reads, () => service.query(consistency, query))
          : service.query(consistency, query),
      receipt: (...request) => runLimited(reads, () => service.receipt(...request)),
      proof: (key) => runLimited(proofs, () => service.proof(key)),
    },
  };
}

function describeLimit({ inFlight, allowed }: ConcurrencyLimit): CallCapacity {
  return { underWay: inFlight(), allowed: allowed() };
}

function classifyError(error: unknown): CallOutcome {
  if (!(error instanceof ClusterError)) return "completed";
  switch (error.fault.code) {
    case "overloaded":
      return "overloaded";
    case "leader.lost":
    case "leader.unknown":
      return "leaderless";
    default:
      return "completed";
  }
}
