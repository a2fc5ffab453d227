/**
 * Lets local reads see the writes that this member has acknowledged. A follower gets the leader's response a moment
 * before it hears that the entry is committed, and the writer should not wait for that. So the reader waits instead.
 *
 * The response itself proves the commit. So a follower that holds the entry applies it even if it has been cut off since.
 *
 * `store.read`, `query` and `receipt` wait here, so a new reader needs no code for it. These are the readers:
 *
 * - They wait for all writes: serializable ranges, requests on a watch stream, HashKV, snapshots, local queries of services,
 *   streams of tables, and receipts.
 * - They wait for all writes, but then respond without them (`awaits: "briefly"`), because operators ask them why a member
 *   lags: Status, alarms, the revision in the header of MemberList and its like, and the services' fields in `/status`.
 * - They wait only for changes of users and roles (`awaits: "auth"`), because they must not stall at a member that lags:
 *   - Checks of tokens, certificates and permissions, and the size estimate of a transaction. Writes pass through them.
 *   - Keep-alives and `timetolive`. The leader has the last word, whether the lease is found here or not.
 *   - The delivery of events, and the queues of locks and elections. They follow the store from a known revision.
 * - They never wait: `/log`, sizes, health and metrics, which show how far this member is, and uncommitted reads.
 * - They are linearizable: transactions, lists of leases, proofs, and the first read of an observer or a table's stream.
 */
import { setTimeout as pause } from "node:timers/promises";
import { positionAt } from "../../consensus/state/log.ts";
import { readIndexOffset } from "../../stateMachine/backup/progress.ts";
import { authHandlers } from "../../stateMachine/etcd/authHandlers.ts";
import { recordTokenUseService } from "../../stateMachine/etcd/tokenUses.ts";
import type { Request } from "../../stateMachine/request.ts";
import type { CommandResult, ReadOptions } from "../api/storeAccess.ts";
import type { Member } from "../memberTypes.ts";
import { keepAliveCommand } from "./keepAliveBatches.ts";

type Follower = Pick<Member, "runner" | "calls" | "replicated">;
type OwnWrite = Pick<CommandResult, "index" | "term"> & { readonly isProof: boolean };

export type OwnWrites = {
  /**
   * Call this before the client gets the result.
   *
   * @param followedTerm the term that this member followed when the call began. Any other may be of another log (protocol.md, 17.6)
   */
  record(
    member: Follower,
    request: Request,
    result: CommandResult,
    followedTerm: number | undefined,
  ): void;
  /** @returns null if all are applied. Rejects with CallError read.timeout */
  waitUntilApplied(member: Follower, awaits?: ReadOptions["awaits"]): Promise<void> | null;
};

/** No client waits to see what these commands write. */
const unseenCommands = new Set([
  keepAliveCommand,
  "etcd/lease-time-to-live",
  recordTokenUseService,
]);
const briefWaitMs = 250;

export function createOwnWrites(): OwnWrites {
  const newest: Record<"all" | "auth", OwnWrite | null> = { all: null, auth: null };
  return {
    record({ runner, replicated }, { service, idempotencyKey }, { index, term }, followedTerm) {
      if (index <= replicated.appliedIndex() || unseenCommands.has(service)) return;
      // A result that is repeated for an idempotency key may be from the log before a restore.
      const mayBeForeign =
        idempotencyKey !== null &&
        replicated.read((_store, _moment, lookup) => readIndexOffset(lookup)) > 0;
      if (mayBeForeign && positionAt(runner.replica().log, index)?.term !== term) return;
      const write = { index, term, isProof: !mayBeForeign && term === followedTerm };
      if (index > (newest.all?.index ?? 0)) newest.all = write;
      if (Object.hasOwn(authHandlers, service) && index > (newest.auth?.index ?? 0))
        newest.auth = write;
    },
    waitUntilApplied({ runner, calls, replicated }, awaits = "all") {
      const write = newest[awaits === "auth" ? "auth" : "all"];
      if (write === null || write.index <= replicated.appliedIndex()) return null;
      const { index, term } = write;
      if (write.isProof) runner.input({ kind: "write-committed", index, term });
      const applied = calls.waitUntilApplied(index);
      if (awaits !== "briefly") return applied;
      return Promise.race([applied.catch(() => undefined), pause(briefWaitMs)]);
    },
  };
}
