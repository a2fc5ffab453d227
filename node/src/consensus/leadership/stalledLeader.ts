/** A leader whose disk is stalled resigns, if the other members can continue without it (protocol.md, 8.17). */
import { isCounted } from "../replication/replicate.ts";
import { isDiskStalled } from "../state/diskStall.ts";
import type { MemberId } from "../state/ids.ts";
import { isQuorumOfEach } from "../state/quorum.ts";
import { emit, type Leading, type Replica, type Step, stay } from "../state/replica.ts";
import { chooseSuccessor } from "./peers.ts";
import { resign } from "./resignation.ts";

export function resignIfStalled(replica: Replica): Step {
  const { leadership, view, setup, nowMs } = replica;
  if (!isDiskStalled(replica) || leadership?.stage !== "active") return stay(replica);
  if (view?.leader !== setup.self.member) return stay(replica);
  if (nowMs - leadership.changeRequestedMs < setup.suspectAfterMs * 2) return stay(replica);

  // The successor needs a quorum of promises, and this member cannot persist a promise.
  const healthyFollowers = followersWithWorkingDisks(replica, leadership);
  if (!isQuorumOfEach([leadership.roster, view.roster], healthyFollowers)) return stay(replica);
  const excluded = view.roster.members
    .map(({ id }) => id)
    .filter((id) => !healthyFollowers.has(id));
  const successor = chooseSuccessor(replica, view, new Set(excluded))?.boot.member;
  if (successor === undefined) return stay(replica);

  const requested = { ...replica, leadership: { ...leadership, changeRequestedMs: nowMs } };
  return emit(resign(requested, successor), {
    kind: "note",
    severity: "error",
    event: "disk-stalled",
    detail: { successor, waitedMs: Math.round(replica.diskWaitMs) },
  });
}

/** An ack waits for all earlier writes, so a recent ack shows that the follower's disk works. */
function followersWithWorkingDisks(replica: Replica, leadership: Leading): ReadonlySet<MemberId> {
  const { setup, nowMs, refusedBoots } = replica;
  const members = [...leadership.progress.values()]
    .filter(({ ackedMs }) => nowMs - ackedMs < setup.suspectAfterMs)
    .filter(({ boot }) => !refusedBoots.has(boot.bootKey))
    .filter(({ boot, status }) => isCounted(replica, leadership, boot, status))
    .map(({ boot }) => boot.member);
  return new Set(members);
}
