/**
 * A cold start is void once a log has gone on after it (protocol.md, 17.3 and 17.4). Carried out later, it would begin a
 * log that the other one can overtake, or a second log with the same beginning.
 *
 * Memory is enough for this, because a cold start names boots.
 */
import type { ColdStart } from "../effect.ts";
import type { Append } from "../message.ts";
import { hashBeginning, newestBeginning } from "../state/beginning.ts";
import type { ContractView } from "../state/contractView.ts";
import { noBoot, noHash, mandate as toMandate } from "../state/ids.ts";
import type { Position } from "../state/log.ts";
import type { OpenMembership } from "../state/membership.ts";
import type { Replica, Step } from "../state/replica.ts";

/** True if this boot takes no further part in the newest cold start of `view`. */
export function isColdStartVoid({ voidBeginnings }: Replica, view: ContractView): boolean {
  return voidBeginnings.has(newestBeginning(view));
}

/** The earlier cold starts are void too: an endpoint that lags may show one of them as the newest. */
export function voidColdStart(replica: Replica, view: ContractView): Replica {
  if (view.beginnings.every((beginning) => replica.voidBeginnings.has(beginning))) return replica;
  return { ...replica, voidBeginnings: new Set([...replica.voidBeginnings, ...view.beginnings]) };
}

/**
 * Call this for the term that this boot leads or follows. It goes by the boot's own view, and not by the `term-start`, in
 * which a leader whose endpoint lies can name any beginning.
 */
export function voidIfPassedOver(
  before: Replica,
  { mandate, rosterHash, beginning }: Pick<Append, "mandate" | "rosterHash" | "beginning">,
): Replica {
  const { view, servedMandates } = before;
  const isLater = mandate > Math.max(view?.coldMandate ?? 0, servedMandates.get(rosterHash) ?? 0);
  const replica = isLater
    ? { ...before, servedMandates: new Map(servedMandates).set(rosterHash, mandate) }
    : before;
  if (view === null || beginning === newestBeginning(view)) return replica;
  const isAfterColdStart = mandate >= view.coldMandate && rosterHash === view.roster.hash;
  return isAfterColdStart ? voidColdStart(replica, view) : replica;
}

/**
 * Call this with each view. A boot can follow a borrowed or unrecorded mandate before the contract makes that a cold start. A
 * suspended member takes such a term for proof that the cold start is void.
 */
export function voidIfServedBefore(replica: Replica, view: ContractView): Replica {
  const { servedMandates, membership } = replica;
  if (membership.beginning === newestBeginning(view)) return replica;
  const omitsMember = view.roster.members.some(({ bootKey }) => bootKey === noBoot);
  const hasServed = (servedMandates.get(view.roster.hash) ?? 0) >= view.coldMandate;
  return omitsMember && hasServed ? voidColdStart(replica, view) : replica;
}

/** Call this after each step. A log that has left a beginning no longer shows how far it had gone on there. */
export function voidIfLeft({ membership: { beginning }, leftAt }: Replica, taken: Step): Step {
  const { replica, effects } = taken;
  const hasStayed = beginning === replica.membership.beginning && leftAt === replica.leftAt;
  if (hasStayed || beginning === noHash) return taken;
  const voidBeginnings = new Set([...replica.voidBeginnings, beginning]);
  return { replica: { ...replica, voidBeginnings }, effects };
}

/**
 * Remembers the log's last term when this leader first asks for a cold start that omits a suspended member. That member
 * could return, sign the log after the cold start, and be suspended again, while the others' endpoints lag.
 */
export function recordRequest(
  replica: Replica,
  view: ContractView,
  { mandate, former, bootKeys }: ColdStart,
): Replica {
  const { setup, requestedColdStarts, peers, membership, log } = replica;
  if (setup.coldStart !== "all" || !bootKeys.includes(noBoot)) return replica;
  const members = view.roster.members.map((member, position) => ({
    ...member,
    bootKey: bootKeys[position] ?? noBoot,
  }));
  const fields = { former, mandate: toMandate(mandate + 1), roster: { ...view.roster, members } };
  const beginning = hashBeginning(fields, setup.digest);
  if (requestedColdStarts.has(beginning)) return replica;
  const reports = [...peers.values()].flatMap(({ report }) => report ?? []);
  const lastTerms = [{ beginning: membership.beginning, last: log.last }, ...reports]
    .filter((known) => known.beginning === former)
    .map(({ last }) => last.term);
  return {
    ...replica,
    requestedColdStarts: new Map(requestedColdStarts).set(beginning, Math.max(0, ...lastTerms)),
  };
}

/**
 * A leader may repeat its cold `term-start` in a later term, but only right behind the last one.
 *
 * @param adopted the membership of the log to adopt, which ends at `last`
 */
export function wouldBeginSecondLog(
  { membership, requestedColdStarts }: Replica,
  view: ContractView,
  adopted: OpenMembership,
  last: Position,
): boolean {
  const newest = newestBeginning(view);
  if (adopted.beginning === newest) return adopted.coldIndex !== last.index;
  if (last.term > (requestedColdStarts.get(newest) ?? last.term)) return true;
  return membership.beginning === newest || adopted.newestBeginning === newest;
}
