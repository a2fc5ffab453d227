/** Admission control: admits only as many client calls as the service can handle without long queues. */
import { ClusterError } from "../../errors.ts";
import { overloaded } from "../../runtime/calls/calls.ts";
import { createCommandBudget } from "../../runtime/calls/commandBudget.ts";
import type { CallCapacity, NodeApi } from "../../runtime/nodeApi.ts";
import {
  type CallOutcome,
  type ConcurrencyBounds,
  type ConcurrencyLimit,
  createConcurrencyLimit,
} from "./concurrencyLimit.ts";

/** The minimum still keeps a cluster busy. An idle machine serves the maximum within the target. */
export const callLimits: ConcurrencyBounds = {
  callsMin: 64,
  callsInitial: 256,
  callsMax: 1_024,
  targetMs: 150,
  intervalMs: 100,
};

/**
 * The host makes quotes one after the other, at a few hundred milliseconds each. This node's own proof waits among
 * those that anyone may request, so there must not be many.
 */
const quotesMax = 4;
const fixedLimit = (calls: number): ConcurrencyBounds => ({
  ...callLimits,
  callsMin: calls,
  callsInitial: calls,
  callsMax: calls,
});

/** A proof waits for a checkpoint whatever the load, so its waiting time says nothing about the load. */
const proofsMax = 32;

/** Each has its own limit: writes wait for disks, reads for peers, quotes for the host. */
export type Guard = {
  readonly service: NodeApi;
  readonly writes: ConcurrencyLimit;
  readonly reads: ConcurrencyLimit;
};

/** @throws through the service: CallError overloaded, before anything was begun */
export function guardService(service: NodeApi, limits: ConcurrencyBounds = callLimits): Guard {
  const nowMs = () => performance.now();
  const writes = createConcurrencyLimit(limits, nowMs);
  const reads = createConcurrencyLimit(limits, nowMs);
  const quotes = createConcurrencyLimit(fixedLimit(quotesMax), nowMs);
  const proofs = createConcurrencyLimit(fixedLimit(proofsMax), nowMs);
  // The same process also verifies members' quotes, one after another, at tens of milliseconds each.
  const admissions = createConcurrencyLimit(fixedLimit(quotesMax), nowMs);
  const budget = createCommandBudget();

  /** @param bytes the size of a command; 0 for other calls */
  async function runLimited<T>(
    limit: ConcurrencyLimit,
    call: () => Promise<T>,
    bytes = 0,
  ): Promise<T> {
    if (!limit.hasCapacity()) throw overloaded(`${limit.allowed()} calls are under way already`);
    if (bytes > 0) budget.take(bytes);
    const sinceMs = nowMs();
    let outcome: CallOutcome = "answered";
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
        outcome === "answered" && service.wasLeaderlessSince?.(sinceMs) === true;
      limit.end(sinceMs, wasLeaderless ? "leaderless" : outcome);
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
      receipt: (index, mayRead) => runLimited(reads, () => service.receipt(index, mayRead)),
      proof: (key) => runLimited(proofs, () => service.proof(key)),
      attestation: (nonce) => runLimited(quotes, () => service.attestation(nonce)),
      admit: (proof, isUser) => runLimited(admissions, () => service.admit(proof, isUser)),
    },
  };
}

function describeLimit({ inFlight, allowed }: ConcurrencyLimit): CallCapacity {
  return { underWay: inFlight(), allowed: allowed() };
}

function classifyError(error: unknown): CallOutcome {
  if (!(error instanceof ClusterError)) return "answered";
  switch (error.fault.code) {
    case "overloaded":
      return "turned-away";
    case "leader.lost":
    case "leader.unknown":
      return "leaderless";
    default:
      return "answered";
  }
}
