/** What a node without a leader waits for, and what an operator can do about it. */

import { listObstacles, type Obstacle } from "../../consensus/leadership/obstacles.ts";
import { listResponding } from "../../consensus/leadership/peers.ts";
import { isSilentFor } from "../../consensus/leadership/removals.ts";
import type { ContractView } from "../../consensus/state/contractView.ts";
import { greatestLog } from "../../consensus/state/greatestLog.ts";
import type { MemberId } from "../../consensus/state/ids.ts";
import { quorumSize } from "../../consensus/state/quorum.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { leads } from "../calls/currentLeader.ts";
import { listNames } from "../contract/memberNames.ts";
import type { NodeState } from "../nodeState.ts";
import type { ChainView } from "../ports.ts";

/**
 * After an ordinary restart all members are back within this time, and a working chain has recorded a transaction. No
 * remedy is suggested before then.
 */
const patienceMs = 60_000;

const checkChain = "`dstack-cluster doctor` checks the RPC endpoints and wallets of all members";

type Situation = Pick<NodeState, "names" | "chain" | "identity"> & {
  readonly chainProblem: string | null;
  readonly replica: Replica;
  readonly read: ChainView;
};

/** @returns no reason if the reachable members can elect a leader without waiting for anything else */
export function describeObstacles(situation: Situation): readonly string[] {
  const { replica, read } = situation;
  const { view, members } = read;
  if (view.mandate === 0) {
    const hint = mayShareAgent(situation)
      ? "; nodes on one guest agent count as one, so each member needs its own guest agent"
      : "";
    return [
      `others to register: the cluster begins with ${view.genesisSize} members, and has ${members.length}${hint}`,
    ];
  }
  const obstacles = listObstacles(replica, replica.view ?? view);
  const lacksMembers = obstacles.some(({ kind }) => kind === "no-quorum" || kind === "restarts");
  const reasons = [
    lacksMembers ? null : describeProgress(situation),
    ...obstacles.map((obstacle) => describeObstacle(situation, obstacle, lacksMembers)),
  ];
  return reasons.filter((reason) => reason !== null);
}

/** Such nodes have one wallet, and overwrite each other's endpoints. The last one to do so sees only that nobody comes. */
function mayShareAgent({ identity, read, replica }: Situation): boolean {
  const own = read.members.find(({ id }) => id === identity?.wallet);
  return (own !== undefined && own.endpoint !== identity?.endpoint) || hasWaitedLong(replica);
}

function describeObstacle(
  situation: Situation,
  obstacle: Obstacle,
  lacksMembers: boolean,
): string | null {
  switch (obstacle.kind) {
    case "no-quorum": {
      const { length } = obstacle.roster.members;
      const isCurrent = obstacle.roster.hash === situation.read.view.roster.hash;
      const members = isCurrent ? "members" : "members from before the last change";
      const hint =
        situation.chainProblem !== null && situation.replica.status === "normal"
          ? ", and if they have restarted, they cannot start until the chain is reachable"
          : "";
      // The contract has forgotten that roster, so it accepts a permit that leaves it without a quorum.
      const permit = isCurrent ? "" : "; a permit cannot replace that quorum";
      return `${describeMembers(situation, obstacle.missing)}: a quorum (${quorumSize(length)} of ${length} ${members}) must be connected${hint}${permit}`;
    }
    case "restarts":
      return describeRestarts(situation, obstacle);
    case "other-roster":
      return describeOtherReads(situation, obstacle.members, "list of members");
    case "other-mandate":
      // That is normal during an election.
      return hasWaitedLong(situation.replica)
        ? describeOtherReads(situation, obstacle.members, "leader")
        : null;
    case "chain":
      return describeChain(situation, obstacle.step, lacksMembers);
    default:
      return obstacle satisfies never;
  }
}

function describeOtherReads(
  situation: Situation,
  members: readonly MemberId[],
  subject: string,
): string {
  return (
    `${describeMembers(situation, members)} and this node to read the same ${subject} from the chain. ` +
    `If this lasts, repair the RPC endpoint that is behind: ${checkChain}`
  );
}

/** A cold start may be needed although nobody has restarted. */
function describeReturned({ replica, read, names }: Situation): string | null {
  const responding = listResponding(replica, read.view.roster);
  const suspended = responding.length === 0 ? [] : greatestLog(responding).suspended;
  const returned = responding.find(({ boot }) => suspended.includes(boot.member));
  if (returned === undefined) return null;
  return `${names.forWallet(returned.boot.member)} was suspended, and too few members are left to let it rejoin`;
}

function describeRestarts(
  situation: Situation,
  { missing, canRejoin }: Extract<Obstacle, { kind: "restarts" }>,
): string | null {
  const { replica, read, names, chain } = situation;
  const isMajority = replica.setup.coldStart === "majority";
  if (!canRejoin && isMajority) return null;
  const hasFormer = missing.some((id) => isFormer(situation, id));
  const cause =
    canRejoin || hasFormer
      ? "too many of the others have restarted"
      : "a majority has restarted, so the cold start needs every disk that may hold the last writes";
  const reason = `${describeMembers(situation, missing)}: ${describeReturned(situation) ?? cause}`;
  if (isMajority || !missing.some((id) => seemsLost(situation, id))) return reason;
  const canPermit = hasFormer ? chain?.canExcuseFormerMembers?.() : chain?.hasPermits?.();
  if (canPermit !== true) {
    return `${reason}; if one is permanently lost, restart the others with COLD_START=majority (this may lose acknowledged writes)`;
  }
  const words = missing.map((id) => {
    const record = read.members.find((member) => member.id === id);
    const name = record === undefined ? id : names.forToken(record.tokenId);
    return /^[\w-]+$/.test(name) ? name : id;
  });
  return (
    `${reason}; if that is permanent, the contract's owner or guardian can run \`dstack-cluster permit-cold-start ${words.join(" ")}\` ` +
    "(this loses acknowledged writes if a remaining disk was emptied or replaced by an older copy)"
  );
}

/** A member that sends messages but receives none is never silent, so the wait in this mandate counts for it. */
function seemsLost(situation: Situation, member: MemberId): boolean {
  const { replica } = situation;
  if (isFormer(situation, member) || isSilentFor(replica, member, patienceMs)) return true;
  return !replica.silentSince.has(member) && hasWaitedLong(replica);
}

function hasWaitedLong({ elections, suspicion, awakeMs, nowMs }: Replica): boolean {
  const { waitingSinceMs } = elections;
  const waitedMs =
    waitingSinceMs === null ? nowMs - suspicion.mandateSeenMs : awakeMs - waitingSinceMs;
  return waitedMs >= patienceMs;
}

function isFormer({ read }: Situation, member: MemberId): boolean {
  return read.members.every(({ id }) => id !== member);
}

function describeMembers({ read, names }: Situation, members: readonly MemberId[]): string {
  return listNames(
    members.map((member) => {
      const record = read.members.find(({ id }) => id === member);
      return record === undefined
        ? `${names.forWallet(member)} (its removal is not committed yet; if it is running, restart it, so that it registers again)`
        : `${names.forToken(record.tokenId)} (${record.endpoint})`;
    }),
  );
}

/** A member that still leads needs only its followers and no election, so it does not wait for the chain. */
function describeChain(
  { replica, chainProblem }: Situation,
  step: Extract<Obstacle, { kind: "chain" }>["step"],
  lacksMembers: boolean,
): string | null {
  if (leads(replica)) return null;
  const need = `the chain: ${step === "cold-start" ? "a cold start" : "the election of a leader"} needs it`;
  if (chainProblem !== null) return `${need}, but ${chainProblem}`;
  // The chain may be halted, or lose transactions, and an endpoint may be stuck, without any read failing.
  const isOverdue = !lacksMembers && hasWaitedLong(replica);
  return isOverdue ? `${need}, and has made no progress: ${checkChain}` : null;
}

/** A step that is under way. */
function describeProgress({ replica, read: { view, members }, names }: Situation): string | null {
  if (!view.confirmed) return describeUnconfirmed(replica, view);
  const leader = members.find(({ id }) => id === view.leader);
  if (leader === undefined || !isColdStartPending(replica, view)) return null;
  return (
    `${names.forToken(leader.tokenId)} (${leader.endpoint}): it leads the cold start, which waits ` +
    "for the members' disks. If this lasts, check /health there"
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

/** Endpoints learn of a block at different times. */
const behindMsMin = 2_000;

/** @returns null unless this node's endpoints respond, but keep showing an earlier mandate than a member has read */
export function describeEndpointBehind({ elections }: Replica): string | null {
  const { chainView, behind, readMs } = elections;
  if (behind === null || chainView === null || readMs - behind.sinceMs < behindMsMin) return null;
  return (
    `this node's RPC endpoint is behind: it shows mandate ${chainView.mandate}, and another member has read ` +
    `mandate ${behind.mandate}`
  );
}
