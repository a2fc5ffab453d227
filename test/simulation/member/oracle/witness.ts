/**
 * Reports the order in which the cluster commits the clients' calls. With it, checking a history needs no search.
 *
 * It also reports the three decisions that etcd's API leaves to the server: when a lease expires, when history is
 * compacted to save memory, and when the store is full. The oracle checks that each was allowed.
 */

import type { Entry } from "../../../../node/src/consensus/state/entry.ts";
import type { Member } from "../../../../node/src/runtime/memberTypes.ts";
import { leaseRevokeRequest } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { decodeRequest, type Request } from "../../../../node/src/stateMachine/request.ts";
import { sha256Bytes } from "../../../../node/src/storage/digest.ts";
import { decodeOpenWrites, decodeWrites, type Write } from "../../../../node/src/store/writes.ts";
import { Violation } from "../../oracle/violation.ts";
import { outside, post } from "../system/scheduler.ts";

export type Committed = {
  readonly index: number;
  /** The number of the client's call, which it gives as its user name; null for the cluster's own entries. */
  readonly call: number | null;
  /** Null if no command made the entry. */
  readonly request: Request | null;
  /** Includes the private ones. Call it at once, because the entry may be freed later. */
  readWrites(): readonly Write[];
  readonly changesKeys: boolean;
  /** Whether it puts or deletes anything, including the cluster's own keys. */
  readonly hasWrites: boolean;
  readonly expiredLease: number | null;
  /** 0 if it compacts nothing. An entry compacts at most to the revision before its own changes. */
  readonly compactsTo: number;
  /** Whether the leader has proposed it to free history. It may add a revision without any event. */
  readonly freesHistory: boolean;
};

/** @returns a function to call with each member when it starts */
export function createWitness(onCommit: (committed: Committed) => void): (member: Member) => void {
  /** By term and index. */
  const executed = new Map<string, Request | null>();
  /** The hashes of all entries that any member has committed. */
  const log: string[] = [];

  function noteCommit(entry: Entry): void {
    const { index, term, hash } = entry;
    if (index === log.length + 1) {
      log.push(hash);
      onCommit(describeEntry(entry, executed.get(`${term}/${index}`) ?? null));
    } else if (log[index - 1] !== hash) {
      const detail = `entry ${index} of term ${term} replaces another; ${log.length} were committed`;
      throw new Violation("no committed write is lost", detail);
    }
  }

  return ({ replicated }) => {
    const { executeBatch, commit } = replicated;
    const observed: Pick<typeof replicated, "executeBatch" | "commit"> = {
      executeBatch(requests, replica, ...rest) {
        const proposal = executeBatch(requests, replica, ...rest);
        if (replica.leadership?.stage !== "active") return proposal;
        for (const [at, { ticket }] of proposal.commands.entries()) {
          const payload = requests.commands.find((each) => each.ticket === ticket)?.payload ?? null;
          const position = `${replica.leadership.term}/${replica.log.last.index + 1 + at}`;
          executed.set(position, payload instanceof Uint8Array ? decodeRequest(payload) : payload);
        }
        return proposal;
      },
      commit(entries, events) {
        post(outside, 0, () => {
          for (const entry of entries) noteCommit(entry);
        });
        commit(entries, events);
      },
    };
    Object.assign(replicated, observed);
  };
}

function describeEntry({ index, body }: Entry, request: Request | null): Committed {
  const writes = body.kind === "command" ? (decodeOpenWrites(body.payload) ?? []) : [];
  const isExpiry =
    request?.service === "etcd/lease-expire" && writes.some(({ kind }) => kind === "delete");
  return {
    index,
    call: request?.caller ? Number(request.caller) : null,
    request,
    readWrites: () => (body.kind === "command" ? decodeWrites(body.payload, sha256Bytes) : []),
    changesKeys: writes.some((write) => "space" in write && write.space === "data"),
    hasWrites: writes.some((write) => "space" in write),
    expiredLease: isExpiry
      ? Number(decode(leaseRevokeRequest, Buffer.from(request.command, "latin1")).ID)
      : null,
    freesHistory: request?.service === "compact-history",
    compactsTo: writes.findLast((write) => write.kind === "compact")?.revision ?? 0,
  };
}
