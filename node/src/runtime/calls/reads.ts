/** The steps of a client's read: waiting for the leader's read index, and reading entries that are not committed yet. */
import { termToConfirm } from "../../consensus/replication/reads.ts";
import type { ReadPoint } from "../../framework/service.ts";
import { progressKey, restoringReason } from "../../stateMachine/backup/progress.ts";
import type { Consistency, Query } from "../api/storeAccess.ts";
import type { Member } from "../memberTypes.ts";
import { requireCaughtUp, requireMember, unavailableError } from "./availability.ts";
import type { ReadIndex } from "./calls.ts";
import { leads } from "./currentLeader.ts";
import { requireLeader, sendToLeader, unexpectedResponseError } from "./leaderRequests.ts";
import type { NodeApiOptions } from "./nodeApiOptions.ts";

/** Resolves once this node has applied everything that was committed when it was called. */
export async function waitForReadIndex(
  options: NodeApiOptions,
  readIndex: () => Promise<ReadIndex>,
): Promise<Member> {
  const member = requireMember(options.nodeState);
  const sinceMs = options.nowMs();
  const ready = leads(member.runner.replica())
    ? await member.calls.read((ticket) => member.runner.read(ticket))
    : await readIndex();
  await member.calls.waitUntilApplied(ready.index);
  member.stateAge.confirm(sinceMs);
  return member;
}

export async function fetchReadIndex(options: NodeApiOptions, member: Member): Promise<ReadIndex> {
  const leader = requireLeader(member);
  const confirmedTerm = termToConfirm(member.runner.replica(), leader);
  const response = await sendToLeader(options, member, leader, {
    kind: "read-index",
    confirmedTerm,
  });
  if (response.kind !== "read-index") throw unexpectedResponseError(response, "read-index");
  return response;
}

export function queryUncommitted<Value>(options: NodeApiOptions, query: Query<Value>): Value {
  const member = requireMember(options.nodeState);
  // Uncommitted entries cannot be read on top of a half-applied entry, and the state before that entry may be very old.
  if (!member.replicated.isFullyApplied()) requireCaughtUp(options.nodeState);
  // A member that a recovery has closed still checks root's password, and exports its state.
  if (member.replicated.read((_store, _moment, lookup) => lookup(progressKey)) !== null)
    throw unavailableError(restoringReason);
  const replica = member.runner.replica();
  const { index, term } = replica.log.last;
  const readPoint = { ...getReadPoint(member, "uncommitted"), index, term };
  return member.replicated.readUncommitted(replica, (...store) => query(...store, readPoint));
}

export function getReadPoint(member: Member, consistency: Consistency): ReadPoint {
  const replica = member.runner.replica();
  const { following, leadership, promised } = replica;
  return {
    term: leadership?.term ?? following?.term ?? promised?.term ?? 0,
    index: member.replicated.appliedIndex(),
    consistency,
    ageMs: findStateAge(member)?.ageMs() ?? null,
  };
}

export function findStateAge(member: Member | null): Member["stateAge"] | null {
  return member?.isCaughtUp() === true ? member.stateAge : null;
}
