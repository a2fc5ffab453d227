/**
 * Members that are equal at the beginning could swap their names. So if two schedules differ only in that, one is
 * enough: the one in which something happens to the earlier member first.
 */
import type { MemberId } from "../../../node/src/consensus/state/ids.ts";
import { hasSuspension } from "../../../node/src/consensus/state/membership.ts";
import { Violation } from "../oracle/violation.ts";
import { type Cluster, currentLedger, type Machine } from "./cluster.ts";
import { fingerprintMachine } from "./fingerprint.ts";

/** The machines as they were at the beginning. Any change replaces a machine by a new object. */
type Twins = readonly [earlier: Machine, later: Machine];

export function findTwins(cluster: Cluster): readonly Twins[] {
  const { machines, badSites, bootCounts } = cluster;
  const { leader } = currentLedger(cluster);
  // A member differs from the others as soon as any log suspends it, even before it knows so itself.
  const isSuspended = (member: MemberId) =>
    machines.some(({ replica }) => hasSuspension(replica.membership, member));
  const good = machines.filter(
    ({ site, boot }) =>
      !badSites.includes(site) && boot.member !== leader && !isSuspended(boot.member),
  );
  const pairs = good.slice(1).map((later, at) => [good[at] as Machine, later] as const);
  return pairs.filter(
    ([one, other]) =>
      bootCounts[one.site] === bootCounts[other.site] &&
      fingerprintMachine(one) === fingerprintMachine(other),
  );
}

/** True if something happens to the later one before anything has happened to the earlier. */
export function isMirrored(
  [earlier, later]: Twins,
  before: Cluster,
  after: Cluster | Violation,
): boolean {
  if (after instanceof Violation || !before.machines.includes(later)) return false;
  return after.machines.includes(earlier) && !after.machines.includes(later);
}
