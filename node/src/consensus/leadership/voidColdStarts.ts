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
import { type Hash, noBoot, noHash, mandate as toMandate } from "../state/ids.ts";
import type { Position } from "../state/log.ts";
import { listSuspended, type OpenMembership } from "../state/membership.ts";
import type { Replica, Step } from "../state/replica.ts";

/** True if this boot takes no further part in the newest cold start of `view`. */
export function isColdStartVoid({ voidBeginnings }: Replica, view: ContractView): boolean {
  return voidBeginnings.has(newestBeginning(view));
}

/** The earlier cold starts are void too, because a certificate under this one would overtake their logs as well. */
export function voidColdStart(replica: Replica, beginning: Hash): Replica {
  const beginnings = replica.view?.beginnings ?? [];
  const voided = beginnings.slice(0, beginnings.indexOf(beginning) + 1);
  return { ...replica, voidBeginnings: new Set([...replica.voidBeginnings, ...voided]) };
}

/** The cold start that this message's uncommitted `term-start` goes on without. The term's checkpoints will name it (12.5). */
export function findPassedOver({
  active,
  entries,
  term,
  commitIndex,
  beginning,
}: Append): Hash | null {
  if (active) return null;
  const start = entries.find((entry) => entry.term === term && entry.body.kind === "term-start");
  if (start?.body.kind !== "term-start" || start.index <= commitIndex) return null;
  return start.body.beginning === beginning ? null : start.body.beginning;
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
 * could return, help to pass the cold start over, and be suspended again, while the others' endpoints lag.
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
  const own = { ...membership, last: log.last, suspended: listSuspended(membership) };
  const omitted = members.filter(({ bootKey }) => bootKey === noBoot);
  // A log in which the member counts again could hold a term that has yet to pass the cold start over.
  const lastTerms = [own, ...reports]
    .filter(({ suspended }) => omitted.every(({ id }) => suspended?.includes(id)))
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
