/** Admits only as many client calls as the service can answer in good time. */
import { ClusterError } from "../../errors.ts";
import { overloaded } from "../../runtime/calls/calls.ts";
import { createCommandBudget } from "../../runtime/calls/commandBudget.ts";
import type { NodeApi, Room } from "../../runtime/nodeApi.ts";
import {
  type ConcurrencyBounds,
  type ConcurrencyLimit,
  createConcurrencyLimit,
  type Ending,
} from "./concurrencyLimit.ts";

/** The minimum still keeps a cluster busy. An idle machine answers the maximum within the target. */
export const callLimits: ConcurrencyBounds = {
  callsMin: 64,
  callsFirst: 256,
  callsMax: 1_024,
  targetMs: 150,
  intervalMs: 100,
};

/**
 * The host makes quotes one after the other, at some hundred milliseconds each. This node's own proof waits among those
 * that anyone may request, so there must not be many.
 */
const quotesMax = 4;
const exactly = (calls: number): ConcurrencyBounds => ({
  ...callLimits,
  callsMin: calls,
  callsFirst: calls,
  callsMax: calls,
});

/** A proof waits for a checkpoint whatever the load, so its waiting time says nothing about the load. */
const proofsMax = 32;

/** Each has its own window: writes wait for disks, reads for peers, quotes for the host. */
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
  const quotes = createConcurrencyLimit(exactly(quotesMax), nowMs);
  const proofs = createConcurrencyLimit(exactly(proofsMax), nowMs);
  // The same process also verifies members' quotes, one after another, at tens of milliseconds each.
  const admissions = createConcurrencyLimit(exactly(quotesMax), nowMs);
  const budget = createCommandBudget();

  /** @param bytes the size of a command; 0 for other calls */
  async function within<T>(
    window: ConcurrencyLimit,
    call: () => Promise<T>,
    bytes = 0,
  ): Promise<T> {
    if (!window.hasRoom()) throw overloaded(`${window.allowed()} calls are under way already`);
    if (bytes > 0) budget.take(bytes);
    const sinceMs = nowMs();
    let ending: Ending = "answered";
    window.begin();
    try {
      return await call();
    } catch (error) {
      ending = endingOf(error);
      throw error;
    } finally {
      budget.release(bytes);
      // A call that an election made slow is no sign of a queue.
      const wasLeaderless = ending === "answered" && service.wasLeaderlessSince?.(sinceMs) === true;
      window.end(sinceMs, wasLeaderless ? "leaderless" : ending);
    }
  }

  return {
    writes,
    reads,
    service: {
      ...service,
      live: () => ({
        ...service.live(),
        calls: { writes: roomOf(writes), reads: roomOf(reads) },
      }),
      command: (...args) => within(writes, () => service.command(...args), args[0].command.length),
      query: (consistency, query) =>
        consistency === "linearizable"
          ? within(reads, () => service.query(consistency, query))
          : service.query(consistency, query),
      receipt: (index, mayRead) => within(reads, () => service.receipt(index, mayRead)),
      proof: (key) => within(proofs, () => service.proof(key)),
      attestation: (nonce) => within(quotes, () => service.attestation(nonce)),
      admit: (proof, isUser) => within(admissions, () => service.admit(proof, isUser)),
    },
  };
}

function roomOf({ underWay, allowed }: ConcurrencyLimit): Room {
  return { underWay: underWay(), allowed: allowed() };
}

function endingOf(error: unknown): Ending {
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
