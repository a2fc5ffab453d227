/** The rollback check of a cold start. The anchor on the chain limits how far a restart from old disks can roll the log back. */
import type { Effect } from "../effect.ts";
import type { Append } from "../message.ts";
import type { AdoptedLog } from "../replication/mergeEntries.ts";
import { findFormerBeginning } from "../state/beginning.ts";
import type { LogSummary } from "../state/greatestLog.ts";
import { type Hash, noHash } from "../state/ids.ts";
import type { Position } from "../state/log.ts";
import {
  emit,
  type Gathering,
  type Replica,
  type Rollback,
  type Step,
  stay,
} from "../state/replica.ts";
import { isOvertaken } from "./anchoredLog.ts";
import { frontierAt } from "./frontiers.ts";
import { rootOf } from "./merkle.ts";

/**
 * Checks that the log to be adopted contains the contract's anchor. Returns null if it does, and otherwise a
 * description of the rollback.
 *
 * If the anchor lies before the first retained entry, only the log's length is checked: the root at the anchor can no
 * longer be computed. That is enough for a log that is not overtaken, because a snapshot replaces only committed entries.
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

/** Like `findRollback`, for a log that another has overtaken. Every takeover checks this. */
export function findOvertaking(replica: Replica, beginning: Hash, last: Position): Rollback | null {
  const anchor = replica.view?.anchor ?? null;
  if (anchor === null || !isOvertaken(replica, beginning)) return null;
  return { anchorIndex: anchor.index, lastIndex: last.index };
}

/** True if a log's name or length alone shows that it lacks the anchor. It may only be lagging. */
export function lacksAnchor(replica: Replica, { beginning, last }: LogSummary): boolean {
  return last.index < (replica.view?.anchor?.index ?? 0) || isOvertaken(replica, beginning);
}

/** Logs the refusal once for each refused log. Further promises may still bring a longer log. */
export function refuseRollback(replica: Replica, leadership: Gathering, rollback: Rollback): Step {
  if (leadership.rollback?.lastIndex === rollback.lastIndex) return stay(replica);
  return emit({ ...replica, leadership: { ...leadership, rollback } }, rollbackNote(rollback));
}

/**
 * Each member checks the anchor itself, because the leader's view may be too old to show it. A cold start needs this
 * member's ack, so it does not go on from a log that lacks an anchor that this member has read.
 *
 * @returns null when this member may accept the entries
 */
export function refuseColdStart(replica: Replica, message: Append): Step | null {
  const { following, view } = replica;
  if (message.active || following === null || view === null) return null;
  const startOffset = message.entries.findIndex(
    ({ term, body }) => term === message.term && body.kind === "term-start" && body.cold,
  );
  const start = message.entries[startOffset];
  if (start?.body.kind !== "term-start") return null;
  // This cold start itself set the anchor, so the anchor is newer than the log that is checked here.
  if (view.anchor?.beginning === start.body.beginning) return null;
  const entries = message.entries.slice(0, startOffset);
  const last = entries.at(-1) ?? message.previous;
  const former = findFormerBeginning(view, replica.setup.digest) ?? noHash;
  const rollback =
    findOvertaking(replica, former, last) ?? findRollback(replica, { last, entries });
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
