/** Which members a node without a leader waits for, and what an operator can do about it. */
import { recentlyHeard } from "../../consensus/leadership/peers.ts";
import { isSilentFor } from "../../consensus/leadership/removals.ts";
import type { ContractView } from "../../consensus/state/contractView.ts";
import { quorumSize } from "../../consensus/state/quorum.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { listNames, type MemberNames } from "../contract/memberNames.ts";
import type { ChainView } from "../ports.ts";

/**
 * After an ordinary restart all members are back within this time, so no member should be considered permanently lost
 * before then.
 */
const permanentlyLostAfterMs = 60_000;

/**
 * @param hasPermits whether the contract lets its owner permit a cold start without some members
 * @returns null when the reachable members can elect a leader without waiting for anything else
 */
export function describeMissingMembers(
  replica: Replica,
  { view, members }: ChainView,
  names: Pick<MemberNames, "forToken">,
  hasPermits: boolean,
): string | null {
  const { setup } = replica;
  const { length } = members;
  if (view.mandate === 0) {
    return `others to register: the cluster begins with ${view.genesisSize} members, and has ${length}`;
  }
  // The same time span as for requesting a cold start.
  const present = recentlyHeard(replica, view.roster, setup.suspectAfterMs * 2);
  const missing = members.filter(({ id }) => present.every(({ boot }) => boot.member !== id));
  const normalCount = present.filter(({ status }) => status === "normal").length;
  const quorum = quorumSize(length);
  if (missing.length === 0 || normalCount >= quorum) {
    if (!view.confirmed) return describeUnconfirmed(replica, view);
    const leader = members.find(({ id }) => id === view.leader);
    if (leader === undefined || !isColdStartPending(replica, view)) return null;
    return (
      `${names.forToken(leader.tokenId)} (${leader.endpoint}): it leads the cold start, which waits ` +
      "for the members' disks. If this lasts, check /health there"
    );
  }
  const missingNames = listNames(
    missing.map(({ tokenId, endpoint }) => `${names.forToken(tokenId)} (${endpoint})`),
  );
  if (present.length < quorum)
    return `${missingNames}: a quorum (${quorum} of ${length} members) must be connected`;
  const canRejoin = normalCount + missing.length >= quorum;
  if (!canRejoin && setup.coldStart === "majority") return null;
  const reason = canRejoin
    ? `${missingNames}: too many of the others have restarted`
    : `${missingNames}: a majority has restarted, so all members must be running again`;
  const isOverdue = missing.some(({ id }) => isSilentFor(replica, id, permanentlyLostAfterMs));
  if (!isOverdue || setup.coldStart === "majority") return reason;
  const lost = missing.map(({ tokenId }) => names.forToken(tokenId));
  return `${reason}; ${describeRemedy(lost, hasPermits)}`;
}

function describeRemedy(lost: readonly string[], hasPermits: boolean): string {
  if (!hasPermits) {
    return "if one is permanently lost, restart the others with COLD_START=majority (this may lose acknowledged writes)";
  }
  const words = lost.map((name) => (/^[\w-]+$/.test(name) ? name : "WALLET"));
  return (
    `if that is permanent, the contract's owner can run \`dstack-cluster permit-cold-start ${words.join(" ")}\` ` +
    "(this loses acknowledged writes if a remaining disk was emptied or replaced by an older copy)"
  );
}

function isColdStartPending({ following }: Replica, view: ContractView): boolean {
  return (
    view.coldMandate === view.mandate && following?.mandate === view.mandate && !following.active
  );
}

/**
 * Only a first leader or a cold start, which begin a log, must wait for the chain's confirmations. Any other change of
 * leader takes effect immediately.
 */
function describeUnconfirmed({ log }: Replica, view: ContractView): string | null {
  if (log.last.index === 0) return "the chain to confirm the first leader (CONFIRMATIONS)";
  if (view.coldMandate === view.mandate)
    return "the chain to confirm the cold start (CONFIRMATIONS)";
  return null;
}
