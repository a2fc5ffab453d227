/** Makes the leader compact the history when space is short, whether or not clients write. */
import { isRestoring } from "../../stateMachine/backup/progress.ts";
import { compactHistoryService } from "../../stateMachine/compactHistory.ts";
import { findCompaction, needsNextRevision, type Quota } from "../../stateMachine/quota.ts";
import type { Request } from "../../stateMachine/request.ts";
import type { Sweeper } from "../memberTypes.ts";
import type { Replicated } from "./replicated.ts";

export type CompactorOptions = {
  readonly quota: Quota;
  readonly replicated: Pick<Replicated, "read">;
  readonly nowMs: () => number;
  /** Resolves once the request is committed. */
  readonly executeRequest: (request: Request) => Promise<unknown>;
};

/** The pause after a failure, and the time that watches get to read the newest changes before these are compacted. */
const pauseMs = 1_000;
const request = { service: compactHistoryService, command: "", caller: null, idempotencyKey: null };

export function createCompactor(options: CompactorOptions): Sweeper {
  const { quota, replicated, nowMs, executeRequest } = options;
  let nextCheckMs = 0;

  function propose(pauseAfterMs: number): void {
    const resumeIn = (ms: number) => () => {
      nextCheckMs = nowMs() + ms;
    };
    nextCheckMs = Number.POSITIVE_INFINITY;
    executeRequest(request).then(resumeIn(pauseAfterMs), resumeIn(pauseMs));
  }

  return {
    sweep(serving) {
      if (serving?.isSelf !== true || nowMs() < nextCheckMs) return;
      replicated.read((store, _moment, lookup) => {
        if (isRestoring(lookup)) return;
        if (needsNextRevision(store, quota)) propose(pauseMs);
        else if (findCompaction(store, quota, store.compacted) > store.compacted) propose(0);
      });
    },
  };
}
