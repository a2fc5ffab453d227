/**
 * Which members the contract's cold starts went on without (protocol.md, 15.3).
 *
 * A cold start that names a suspended member ends its suspension. With a permit it can do so behind the back of a member
 * that holds the suspension, so the logs alone do not prove that one still holds. The contract keeps only a hash of each
 * cold start, so a replica records those that it sees. One that it has missed may have named anyone.
 */
import type { Omission } from "../effect.ts";
import { findFormerBeginning, newestBeginning } from "./beginning.ts";
import type { ContractView } from "./contractView.ts";
import { type Hash, isPlaceholder, type MemberId } from "./ids.ts";
import { emit, type Replica, type Step, stay } from "./replica.ts";

/** The contract allows this many cold starts in a row. */
const omissionsMax = 256;

/** Call this with each view. The roster keeps the keys of the newest cold start, also in later mandates. */
export function recordOmission(replica: Replica, view: ContractView): Step {
  const beginning = newestBeginning(view);
  const members = view.roster.members.filter(({ bootKey }) => isPlaceholder(bootKey));
  if (members.length === 0 || findOmission(replica, beginning) !== undefined) return stay(replica);
  const omission = { beginning, members: members.map(({ id }) => id) };
  const omissions = [...replica.omissions, omission].slice(-omissionsMax);
  return emit(
    { ...replica, omissions },
    { kind: "persist", writes: [{ kind: "omissions", omissions }] },
  );
}

/** True if this replica knows that no cold start after `beginning` has named a boot of `member`. */
export function isAbsentSince(replica: Replica, member: MemberId, beginning: Hash): boolean {
  const beginnings = replica.view?.beginnings ?? [];
  const position = beginnings.indexOf(beginning);
  const isOmittedBy = (later: Hash) => findOmission(replica, later)?.members.includes(member);
  return position >= 0 && beginnings.slice(position + 1).every(isOmittedBy);
}

/**
 * For a promise in the view's mandate, if that is a cold start: the members that it omits, as did every cold start
 * since the beginning of the log that it continues.
 */
export function listStillAbsent(replica: Replica): readonly MemberId[] {
  const { view, setup } = replica;
  if (view === null || view.coldMandate !== view.mandate) return [];
  const omitted = findOmission(replica, newestBeginning(view))?.members ?? [];
  const former = omitted.length === 0 ? undefined : findFormerBeginning(view, setup.digest);
  return former === undefined ? [] : omitted.filter((id) => isAbsentSince(replica, id, former));
}

function findOmission({ omissions }: Replica, beginning: Hash): Omission | undefined {
  return omissions.findLast((omission) => omission.beginning === beginning);
}
