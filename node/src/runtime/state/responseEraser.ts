/** Makes the leader erase the stored responses of services that have erased their history. */
import {
  eraseResponsesService,
  type ResponsesRound,
} from "../../stateMachine/private/eraseHistory.ts";
import type { Request } from "../../stateMachine/request.ts";
import { type Erasure, listErasures } from "../../store/erasures.ts";
import type { Sweeper } from "../memberTypes.ts";
import type { Replicated } from "./replicated.ts";

export type ResponseEraserOptions = {
  readonly replicated: Pick<Replicated, "read">;
  readonly nowMs: () => number;
  /** Resolves once the request is committed. */
  readonly executeRequest: (request: Request) => Promise<{ readonly result: string }>;
};

/** A client whose response was lost has at least this long to repeat its request. */
const graceMs = 30_000;
const checkEveryMs = 1_000;

type Waiting = Pick<Erasure, "responsesUpTo"> & { readonly dueMs: number };

export function createResponseEraser({
  replicated,
  nowMs,
  executeRequest,
}: ResponseEraserOptions): Sweeper {
  /** By service, the erasures that this member has seen, oldest first. Followers keep them too, so elections delay nothing. */
  const waiting = new Map<string, Waiting[]>();
  let [nextCheckMs, nextPassMs] = [0, 0];

  function noteErasures(): void {
    for (const [owner, { responsesUpTo }] of replicated.read(listErasures)) {
      const service = owner.slice(owner.indexOf("/") + 1);
      const seen = waiting.get(service) ?? [];
      if (seen.at(-1)?.responsesUpTo !== responsesUpTo)
        seen.push({ responsesUpTo, dueMs: nowMs() + graceMs });
      // The newest erasure that is due covers the earlier ones.
      while (seen[1] !== undefined && seen[1].dueMs <= nowMs()) seen.shift();
      if (responsesUpTo > 0) waiting.set(service, seen);
      else waiting.delete(service);
    }
  }

  async function erase(rounds: readonly ResponsesRound[]): Promise<void> {
    const request = { service: eraseResponsesService, caller: null, idempotencyKey: null };
    for (let round of rounds) {
      do {
        const { result } = await executeRequest({ ...request, command: JSON.stringify(round) });
        round = { ...round, from: result };
      } while (round.from !== "");
    }
  }

  const resumeIn = (ms: number) => () => {
    nextPassMs = nowMs() + ms;
  };

  return {
    sweep(serving) {
      if (nowMs() < nextCheckMs) return;
      nextCheckMs = nowMs() + checkEveryMs;
      noteErasures();
      if (serving?.isSelf !== true || nowMs() < nextPassMs) return;
      const rounds = [...waiting].flatMap(([service, [oldest]]) =>
        oldest === undefined || oldest.dueMs > nowMs()
          ? []
          : { service, responsesUpTo: oldest.responsesUpTo, from: "" },
      );
      if (rounds.length === 0) return;
      nextPassMs = Number.POSITIVE_INFINITY;
      erase(rounds).then(resumeIn(graceMs), resumeIn(0));
    },
  };
}
