/**
 * Lets serializable reads see the writes that this member has acknowledged. A follower gets the leader's response a moment
 * before it hears that the entry is committed, and the writer should not wait for that. So the reader waits instead.
 *
 * The response itself proves the commit. So a follower that holds the entry applies it even if it has been cut off since.
 */
import type { Request } from "../../stateMachine/request.ts";
import type { Member } from "../memberTypes.ts";
import type { CommandResult } from "../nodeApi.ts";
import { keepAliveCommand } from "./keepAliveBatches.ts";

export type OwnWrites = {
  /**
   * Call this before the client gets the result.
   *
   * @param followedTerm the term that this member followed when the call began. Any other may be of another log (protocol.md, 17.6)
   */
  record(request: Request, result: CommandResult, followedTerm: number | undefined): void;
  /** @returns null if all are applied. Rejects with CallError read.timeout */
  waitUntilApplied(member: Pick<Member, "runner" | "calls" | "replicated">): Promise<void> | null;
};

export function createOwnWrites(): OwnWrites {
  let newest: Pick<CommandResult, "index" | "term"> | null = null;
  let isProof = false;
  return {
    record({ service, idempotencyKey }, { index, term }, followedTerm) {
      // These change no key. A result that is repeated for an idempotency key may be from the log before a restore.
      if (service === keepAliveCommand || service === "etcd/lease-time-to-live") return;
      if (idempotencyKey !== null || index <= (newest?.index ?? 0)) return;
      newest = { index, term };
      isProof = term === followedTerm;
    },
    waitUntilApplied({ runner, calls, replicated }) {
      if (newest === null || newest.index <= replicated.appliedIndex()) return null;
      if (isProof) runner.input({ kind: "write-committed", ...newest });
      return calls.waitUntilApplied(newest.index);
    },
  };
}
