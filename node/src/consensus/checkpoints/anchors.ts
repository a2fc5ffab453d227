/** The rollback check of a cold start. The anchor on the chain limits how far a restart from old disks can roll the log back. */
import type { Effect } from "../effect.ts";
import type { Append } from "../message.ts";
import type { AdoptedLog } from "../replication/mergeEntries.ts";
import {
  emit,
  type Gathering,
  type Replica,
  type Rollback,
  type Step,
  stay,
} from "../state/replica.ts";
import { frontierAt } from "./frontiers.ts";
import { rootOf } from "./merkle.ts";

/**
 * How the log that would be adopted falls short of the contract's anchor; null when it contains the anchor.
 *
 * For an anchor before the first entry that is kept, the length alone is checked: its root can no longer be computed,
 * and whatever a snapshot replaced was committed.
 */
export function findRollback(replica: Replica, { last, entries }: AdoptedLog): Rollback | null {
  const anchor = replica.view?.anchor ?? null;
  if (anchor === null || anchor.index <= replica.log.before.index) return null;
  const rollback = { anchorIndex: anchor.index, lastIndex: last.index };
  if (last.index < anchor.index) return rollback;
  const frontier = frontierAt(replica, anchor.index, entries);
  const root = frontier === null ? null : rootOf(frontier, replica.setup.treeHash);
  return root === anchor.logRoot ? null : rollback;
}

/** Logs the refusal once per log: further promises may still bring a longer one. */
export function refuseRollback(replica: Replica, leadership: Gathering, rollback: Rollback): Step {
  if (leadership.rollback?.lastIndex === rollback.lastIndex) return stay(replica);
  return emit({ ...replica, leadership: { ...leadership, rollback } }, rollbackNote(rollback));
}

/**
 * Each member checks the anchor itself, because the leader's endpoint may hide it. A cold start needs this member's
 * ack. So unless every endpoint lies, no cluster continues from a log that lacks the anchor.
 *
 * @returns null when this member may accept the entries
 */
export function refuseColdStart(replica: Replica, message: Append): Step | null {
  const { following, view } = replica;
  if (message.active || following === null) return null;
  const at = message.entries.findIndex(
    ({ term, body }) => term === message.term && body.kind === "term-start" && body.cold,
  );
  const start = message.entries[at];
  if (start?.body.kind !== "term-start") return null;
  // The anchor was set by this cold start itself, so it came later.
  if (view?.anchor?.beginning === start.body.beginning) return null;
  const entries = message.entries.slice(0, at);
  const last = entries.at(-1) ?? message.previous;
  const rollback = findRollback(replica, { last, entries });
  if (rollback === null) return null;
  const refusing = { ...replica, following: { ...following, rollback } };
  return following.rollback === null ? emit(refusing, rollbackNote(rollback)) : stay(refusing);
}

function rollbackNote({ lastIndex, ...rollback }: Rollback): Effect {
  const anchorIndex = rollback.anchorIndex ?? 0;
  const missingEntries = Math.max(anchorIndex - lastIndex, 0);
  return {
    kind: "note",
    severity: "error",
    event: "rollback-detected",
    detail: { anchorIndex, lastIndex, missingEntries },
  };
}
