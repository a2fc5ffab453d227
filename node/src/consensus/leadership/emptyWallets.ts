/**
 * A cold start under a leader whose wallet cannot pay for it (protocol.md, 8.19).
 *
 * Only the leader can request a cold start, but anyone can pay for an election. So the members elect a leader that can
 * pay. In all other elections wallets play no part.
 */
import type { ContractView } from "../state/contractView.ts";
import { isPlaceholder, type MemberId } from "../state/ids.ts";
import { quorumSize } from "../state/quorum.ts";
import type { Replica } from "../state/replica.ts";
import { findMember } from "../state/roster.ts";
import { listDispensable, listOmissible } from "./omissibleMembers.ts";
import { listResponding } from "./peers.ts";

/**
 * What to do about a leader that responds, but cannot pay for a cold start that is needed: `replace` it, or `wait`
 * because no other member could lead it instead. Null if the leader's wallet is not what the cluster waits for.
 */
export function checkLeaderWallet(replica: Replica, view: ContractView): "replace" | "wait" | null {
  const emptyWallets = findEmptyWallets(replica, view);
  if (view.leader === null || !emptyWallets.includes(view.leader)) return null;
  const responding = listResponding(replica, view.roster);
  const voters = responding.filter(
    ({ boot: { member } }) => member !== view.leader && !view.revoked.includes(member),
  );
  // Committed entries may be compacted, and a leader fetches no snapshot. It would pay, and then hand over again.
  const committed = Math.max(...responding.map(({ commitIndex }) => commitIndex));
  if (voters.every(({ cannotPay, last }) => cannotPay || last.index < committed)) return "wait";
  const canElect = view.confirmed && voters.length >= quorumSize(view.roster.members.length);
  return canElect ? "replace" : null;
}

export function isWaitingForFunds(replica: Replica, view: ContractView): boolean {
  // Each tick calls this, and there is hardly ever an empty wallet.
  const hasEmptyWallet =
    replica.cannotPay || [...replica.peers.values()].some(({ report }) => report?.cannotPay);
  return hasEmptyWallet && checkLeaderWallet(replica, view) === "wait";
}

/** The members that report that they cannot pay for a cold start. Empty unless one is needed. */
export function findEmptyWallets(replica: Replica, view: ContractView): readonly MemberId[] {
  if (!needsColdStart(replica, view)) return [];
  return listResponding(replica, view.roster).flatMap(({ boot, cannotPay }) =>
    cannotPay ? [boot.member] : [],
  );
}

/** True if the reports show that too many members have restarted, and the contract has no cold start for them yet. */
export function needsColdStart(replica: Replica, view: ContractView): boolean {
  const present = listResponding(replica, view.roster);
  const { length } = view.roster.members;
  const quorum = quorumSize(length);
  if (present.length < quorum) return false;
  const needsAll = replica.setup.coldStart === "all";
  const named = present.filter(
    ({ boot }) => findMember(view.roster, boot.member)?.bootKey === boot.bootKey,
  );
  const suspended = listDispensable(replica);
  const needed = present.filter(({ boot }) => !suspended.includes(boot.member));
  const omissible = listOmissible(replica, view.roster, present);
  // Going on without a member that the cold start names takes another one.
  const namesOmissible = view.roster.members.some(
    ({ id, bootKey }) => omissible.includes(id) && !isPlaceholder(bootKey),
  );
  const isPaidFor =
    view.coldMandate === view.mandate &&
    !(needsAll && namesOmissible) &&
    named.length >= (needsAll ? needed.length : quorum);
  // A member that has not seen the mandate yet may be normal in it.
  const restarted = present.filter(
    ({ status, mandate }) => status === "recovering" && mandate >= view.mandate,
  );
  return !isPaidFor && length - omissible.length - restarted.length < quorum;
}
