/**
 * A cold start is void once a log has gone on after it (protocol.md, 17.3 and 17.4). Carried out later, it would begin a
 * log that the other one can overtake, or a second log with the same beginning.
 *
 * Memory is enough for this, because a cold start names boots.
 */
import type { Append } from "../message.ts";
import { newestBeginning } from "../state/beginning.ts";
import type { ContractView } from "../state/contractView.ts";
import { noHash } from "../state/ids.ts";
import type { Position } from "../state/log.ts";
import type { OpenMembership } from "../state/membership.ts";
import type { Replica, Step } from "../state/replica.ts";

/** True if this boot takes no further part in the newest cold start of `view`. */
export function isColdStartVoid({ voidBeginnings }: Replica, view: ContractView): boolean {
  return voidBeginnings.has(newestBeginning(view));
}

/** The earlier cold starts are void too: an endpoint that lags may show one of them as the newest. */
export function voidColdStart(replica: Replica, view: ContractView): Replica {
  if (isColdStartVoid(replica, view)) return replica;
  return { ...replica, voidBeginnings: new Set([...replica.voidBeginnings, ...view.beginnings]) };
}

/**
 * Call this for the term that this boot leads or follows. It goes by the boot's own view, and not by the `term-start`, in
 * which a leader whose endpoint lies can name any beginning.
 */
export function voidIfPassedOver(
  replica: Replica,
  { mandate, rosterHash, beginning }: Pick<Append, "mandate" | "rosterHash" | "beginning">,
): Replica {
  const { view } = replica;
  if (view === null || beginning === newestBeginning(view)) return replica;
  const isAfterColdStart = mandate >= view.coldMandate && rosterHash === view.roster.hash;
  return isAfterColdStart ? voidColdStart(replica, view) : replica;
}

/** Call this after each step. A log that has left a beginning no longer shows how far it had gone on there. */
export function voidIfLeft({ membership: { beginning } }: Replica, taken: Step): Step {
  const { replica, effects } = taken;
  if (beginning === replica.membership.beginning || beginning === noHash) return taken;
  const voidBeginnings = new Set([...replica.voidBeginnings, beginning]);
  return { replica: { ...replica, voidBeginnings }, effects };
}

/**
 * A leader may repeat its cold `term-start` in a later term, but only right behind the last one.
 *
 * @param adopted the membership of the log to adopt, which ends at `last`
 */
export function wouldBeginSecondLog(
  { membership }: Replica,
  view: ContractView,
  adopted: OpenMembership,
  last: Position,
): boolean {
  const newest = newestBeginning(view);
  if (adopted.beginning === newest) return adopted.coldIndex !== last.index;
  return membership.beginning === newest || adopted.newestBeginning === newest;
}
