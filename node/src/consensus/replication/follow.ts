/** A follower's side of replication, and how a recovering boot rejoins. */

import { refuseColdStart } from "../checkpoints/anchors.ts";
import type { Effect } from "../effect.ts";
import { findPassedOver, voidColdStart } from "../leadership/voidColdStarts.ts";
import type { Append } from "../message.ts";
import { hasReachedBeginning, recordLogLeft } from "../state/forks.ts";
import type { Boot } from "../state/ids.ts";
import { positionAt } from "../state/log.ts";
import { mayRejoin } from "../state/membership.ts";
import { andThen, emit, type Replica, type Step, stay } from "../state/replica.ts";
import { findMember } from "../state/roster.ts";
import { updateStatus } from "./bootStatus.ts";
import { commitTo } from "./commit.ts";
import { haltOnConflict, mergeEntries } from "./mergeEntries.ts";

export function onAppend(replica: Replica, from: Boot, message: Append): Step {
  const passedOver = findPassedOver(message);
  return andThen(recordLeaderContact(replica, from, message), (next) =>
    handleAppend(passedOver === null ? next : voidColdStart(next, passedOver), from, message),
  );
}

/** Records a sign of life from the leader. A boot that has not rejoined yet requests to rejoin. */
export function recordLeaderContact(
  replica: Replica,
  from: Boot,
  { term, mandate, active }: Pick<Append, "term" | "mandate" | "active">,
): Step {
  const { nowMs, awakeMs, setup } = replica;
  const previous = replica.following?.leader.bootKey === from.bootKey ? replica.following : null;
  const wasActive = previous?.term === term && previous.active;
  const lastRejoinRequestMs =
    previous?.term === term ? previous.rejoinRequestedMs : Number.NEGATIVE_INFINITY;
  const requestsRejoin =
    active && needsRejoin(replica) && nowMs - lastRejoinRequestMs >= setup.heartbeatMs * 2;
  const following = {
    term,
    mandate,
    leader: from,
    active: active || wasActive,
    wasActiveBefore: !active && previous !== null && (previous.active || previous.wasActiveBefore),
    heardMs: nowMs,
    heardAwakeMs: wasActive && !active ? previous.heardAwakeMs : awakeMs,
    rejoinRequestedMs: requestsRejoin ? nowMs : lastRejoinRequestMs,
    rollback: previous?.term === term ? previous.rollback : null,
  };
  const effects: Effect[] = requestsRejoin
    ? [{ kind: "send", to: from, message: { kind: "rejoin-request", term }, after: "durable" }]
    : [];
  return { replica: { ...replica, following }, effects };
}

function needsRejoin({ membership, setup, status, view }: Replica): boolean {
  const isMember = view !== null && findMember(view.roster, setup.self.member) !== undefined;
  return isMember && status === "recovering" && mayRejoin(membership, setup.self);
}

function handleAppend(replica: Replica, from: Boot, message: Append): Step {
  const { previous, entries, commitIndex } = message;
  const local = positionAt(replica.log, previous.index);
  if (local === null && previous.index > replica.log.last.index) {
    return reject(replica, from, message, replica.log.last.index);
  }
  if (local !== null && local.hash !== previous.hash) {
    if (previous.index <= replica.commitIndex) return haltOnConflict(replica, previous.index);
    return reject(replica, from, message, replica.commitIndex);
  }
  if (local === null && previous.index + entries.length <= replica.log.before.index) {
    return reject(replica, from, message, replica.commitIndex);
  }
  const { before } = replica.log;
  if (local === null && entries[before.index - previous.index - 1]?.hash !== before.hash)
    return haltOnConflict(replica, before.index);
  const refused = refuseColdStart(replica, message);
  if (refused !== null) return refused;
  const matchIndex = previous.index + entries.length;
  const merged = mergeEntries(recordLogLeft(replica, message.beginning), entries);
  if (merged.effects.some(({ kind }) => kind === "halt")) return merged;
  return andThen(
    andThen(merged, (withEntries) =>
      hasReachedBeginning(withEntries, message.beginning, matchIndex)
        ? commitTo(withEntries, Math.min(commitIndex, matchIndex))
        : stay(withEntries),
    ),
    (committed) => acknowledge(committed, from, message, matchIndex),
  );
}

/**
 * The ack is sent only when the entries are durable: it is a `durable` send that follows the write from `mergeEntries`.
 */
function acknowledge(replica: Replica, from: Boot, message: Append, matchIndex: number): Step {
  const current = updateStatus(replica);
  const matchPosition = positionAt(current.log, matchIndex);
  if (matchPosition === null) return stay(current);
  return emit(current, {
    kind: "send",
    to: from,
    after: "durable",
    message: {
      kind: "ack",
      term: message.term,
      status: current.status,
      matchIndex,
      matchHash: matchPosition.hash,
      round: message.round,
    },
  });
}

function reject(replica: Replica, to: Boot, { term, round }: Append, hint: number): Step {
  return emit(replica, {
    kind: "send",
    to,
    after: "durable",
    message: { kind: "reject", term, status: replica.status, hint, round },
  });
}
