/** The callers whose calls are committed, but have not run yet (stateMachine/private/queuedCalls.ts). */
import { findRequestId, readResult } from "../../stateMachine/forwardedWrites.ts";
import type { Outcome } from "../../stateMachine/outcome.ts";
import type { OnWritesApplied } from "../../stateMachine/stateMachine.ts";
import { type Applied, type Call, CallError, type QueuedCallers } from "./calls.ts";

export type QueuedCalls = QueuedCallers & {
  /** Finds the outcome of a call that a later leader has run. */
  readonly onWritesApplied: OnWritesApplied;
  sweep(): void;
  rejectAll(): void;
};

/** Every error here is indefinite, because the call still runs. */
export function createQueuedCalls(callMsMax: number, nowMs: () => number): QueuedCalls {
  const waiting = new Map<string, Call<Applied>>();

  function take(id: string): Call<Applied> | undefined {
    const call = waiting.get(id);
    waiting.delete(id);
    return call;
  }

  function settle(id: string, outcome: Outcome): void {
    if (outcome.kind === "applied") take(id)?.resolve(outcome);
    else take(id)?.reject(new CallError(outcome.fault, "the service refused the command"));
  }

  function loseResponse(id: string, reason: string): void {
    take(id)?.reject(new CallError({ code: "leader.lost" }, reason));
  }

  return {
    add: (id, call) => void waiting.set(id, call),
    settle,
    onWritesApplied(writes, { index, term }, revision) {
      const id = waiting.size === 0 ? null : findRequestId(writes);
      if (id === null || !waiting.has(id)) return;
      const result = readResult(writes, revision);
      if (result === null) loseResponse(id, "another leader has run the call");
      else settle(id, { kind: "applied", index, term, result });
    },
    sweep() {
      for (const [id, { sinceMs }] of waiting) {
        const waitedMs = Math.round(nowMs() - sinceMs);
        if (waitedMs < callMsMax) return;
        const reason = "the call is queued, and will run later";
        take(id)?.reject(new CallError({ code: "commit.timeout", waitedMs }, reason));
      }
    },
    rejectAll() {
      for (const id of waiting.keys()) loseResponse(id, "the node stopped before the response");
    },
  };
}
