/**
 * Finds the outcome of a forwarded write in the log, if the leader does not respond (protocol.md, "Forwarded writes").
 *
 * The request names a term, and the leader executes it only in that term. Terms never fall along the log. So by the
 * time this member has applied an entry of a later term, it has either applied the write, or the write will never be
 * committed and can be sent again.
 */
import type { Term } from "../../consensus/state/ids.ts";
import { findRequestId, isQueueing, readResult } from "../../stateMachine/forwardedWrites.ts";
import type { Forwarding } from "../../stateMachine/request.ts";
import type { OnWritesApplied } from "../../stateMachine/stateMachine.ts";
import type { MakeSalt } from "../../stateMachine/transaction.ts";
import type { Bytes } from "../../store/bytes.ts";
import type { CommandResult } from "../api/storeAccess.ts";
import { CallError } from "./calls.ts";

export type ForwardedWrites = {
  /**
   * Resolves with the leader's response or with the result in the log, whichever comes first.
   *
   * @param send sends the request to the leader of `term`
   * @throws CallError leader.unknown if the write is certainly not in the log; otherwise what `send` throws
   */
  forward(
    term: Term,
    send: (forwarding: Forwarding) => Promise<CommandResult>,
  ): Promise<CommandResult>;
  readonly onWritesApplied: OnWritesApplied;
  /** Everything up to an entry of this term is applied, or was replaced by a snapshot. */
  onTermApplied(term: Term): void;
  /** A snapshot replaces the entries up to this one, so they will not be applied here. */
  onSnapshot(last: { readonly term: Term }): void;
  /** Ends writes that have lost their leader, and have waited too long for the log. */
  sweep(): void;
  /** Ends all writes, because the node is stopping. */
  rejectAll(): void;
};

export type ForwardedWritesOptions = {
  readonly makeSalt: MakeSalt;
  readonly callMsMax: number;
  readonly nowMs: () => number;
};

type WaitingWrite = {
  readonly term: Term;
  readonly sinceMs: number;
  readonly resolve: (result: CommandResult) => void;
  readonly reject: (error: unknown) => void;
  /** Set once it is clear that the leader will not report the outcome. */
  leaderLostError: CallError | null;
  /** Whether the write may be committed although this member has not found its result in the log. */
  mayBeMissed: boolean;
  /** A queued call runs even after its term has ended. */
  isQueued: boolean;
};

export function createForwardedWrites({
  makeSalt,
  callMsMax,
  nowMs,
}: ForwardedWritesOptions): ForwardedWrites {
  /** By the id of the request, oldest first. */
  const waiting = new Map<Bytes, WaitingWrite>();

  function take(id: Bytes): WaitingWrite | undefined {
    const write = waiting.get(id);
    waiting.delete(id);
    return write;
  }

  function onSendFailed(id: Bytes, error: unknown): void {
    const write = waiting.get(id);
    const isLeaderLost = error instanceof CallError && error.fault.code === "leader.lost";
    if (write !== undefined && isLeaderLost) write.leaderLostError = error;
    else take(id)?.reject(error);
  }

  return {
    forward: (term, send) =>
      new Promise((resolve, reject) => {
        const id = makeSalt();
        const response = send({ id, term });
        const sinceMs = nowMs();
        waiting.set(id, {
          term,
          sinceMs,
          resolve,
          reject,
          leaderLostError: null,
          mayBeMissed: false,
          isQueued: false,
        });
        response.then(
          (result) => take(id)?.resolve(result),
          (error: unknown) => onSendFailed(id, error),
        );
      }),
    onWritesApplied(writes, { index, term }, revision) {
      const id = waiting.size === 0 ? null : findRequestId(writes);
      const write = id === null ? undefined : waiting.get(id);
      if (id === null || write === undefined) return;
      const result = readResult(writes, revision);
      if (isQueueing(writes)) write.isQueued = true;
      else if (result === null) write.mayBeMissed = true;
      else take(id)?.resolve({ index, term, result });
    },
    onTermApplied(term) {
      for (const [id, write] of waiting) {
        if (write.term < term && !write.mayBeMissed && !write.isQueued)
          take(id)?.reject(notCommittedError());
      }
    },
    onSnapshot(last) {
      for (const write of waiting.values()) write.mayBeMissed ||= write.term <= last.term;
    },
    sweep() {
      for (const [id, { leaderLostError, mayBeMissed, sinceMs }] of waiting) {
        if (leaderLostError === null) continue;
        if (mayBeMissed || nowMs() - sinceMs >= callMsMax) take(id)?.reject(leaderLostError);
      }
    },
    rejectAll() {
      const error = new CallError({ code: "leader.lost" }, "the node stopped before the response");
      for (const id of waiting.keys()) take(id)?.reject(error);
    },
  };
}

function notCommittedError(): CallError {
  return new CallError({ code: "leader.unknown" }, "the leader's term ended without this write");
}
