/** Sends a request to the leader, and turns each way in which that can fail into the error that a client gets. */
import type { Boot } from "../../consensus/state/ids.ts";
import { ClusterError } from "../../errors.ts";
import type { Member } from "../memberTypes.ts";
import type { NodeState } from "../nodeState.ts";
import type { PeerFault, PeerRequest, PeerResponse } from "../ports.ts";
import { findMemberRecord } from "../report/report.ts";
import { unavailableError } from "./availability.ts";
import { CallError } from "./calls.ts";
import { leads, reachableLeader, servingLeaderId } from "./currentLeader.ts";
import type { NodeApiOptions } from "./nodeApiOptions.ts";

/**
 * Sends a request to the leader's current boot. If the channel is lost, it is unknown whether a command was executed.
 */
export async function sendToLeader(
  { callMsMax }: NodeApiOptions,
  member: Member,
  leader: Boot,
  request: PeerRequest,
): Promise<PeerResponse> {
  const peers = member.peers();
  if (peers === null) throw noLeaderError("the peer channel is not open yet");
  try {
    const response = peers.request(leader, request, callMsMax);
    return await member.forwarded.track(leader.bootKey, response);
  } catch (error) {
    throw asCallError(error, request.kind);
  }
}

function asCallError(error: unknown, kind: PeerRequest["kind"]): unknown {
  if (!(error instanceof ClusterError)) return error;
  if (error instanceof CallError) {
    return kind === "command"
      ? error
      : noLeaderError("another leader took over before the response");
  }
  const fault = error.fault as PeerFault;
  if (fault.code === "peer.unreachable") return noLeaderError("the leader cannot be reached");
  if (kind === "read-index") {
    const waitedMs = fault.code === "peer.timeout" ? fault.waitedMs : 0;
    return new CallError({ code: "read.timeout", waitedMs }, "the leader did not confirm in time");
  }
  return fault.code === "peer.timeout"
    ? new CallError(
        { code: "commit.timeout", waitedMs: fault.waitedMs },
        "the leader did not respond in time",
      )
    : new CallError(
        { code: "leader.lost" },
        "the connection to the leader was lost before it responded",
      );
}

export function unexpectedResponseError(response: PeerResponse, expectedKind: string): Error {
  if (response.kind !== "failed") {
    return new Error(`expected a ${expectedKind} response from the leader, got ${response.kind}`);
  }
  const { fault } = response;
  // The leader is stopping. This node is not, and another leader will follow.
  if (fault.code === "node.unavailable") return noLeaderError(`at the leader: ${fault.reason}`);
  return new CallError(fault, "the leader refused the request");
}

/** Also true when the node is stopping, so that waiting calls are woken and fail immediately. */
export function canReachLeader({ member, stopping }: NodeState): boolean {
  if (member === null || stopping) return true;
  const replica = member.runner.replica();
  return leads(replica) || reachableLeader(replica) !== null;
}

export function requireLeader(member: Member): Boot {
  const replica = member.runner.replica();
  const leader = reachableLeader(replica);
  if (leader !== null) return leader;
  // No leader will come, so the call must not wait for one.
  if (member.isAbandoned())
    throw unavailableError("a recovery has ended this membership: use one of the new members");
  const isKnown = servingLeaderId(replica) !== null;
  throw noLeaderError(isKnown ? "the leader cannot be reached" : "no active leader is known");
}

export function notLeaderError(member: Member): CallError {
  const view = member.chainView()?.view ?? null;
  const leader = findMemberRecord(view, servingLeaderId(member.runner.replica()));
  const leaderUrl = leader?.endpoint ?? "";
  return new CallError({ code: "leader.elsewhere", leaderUrl }, "this node is not the leader");
}

export function noLeaderError(reason: string): CallError {
  return new CallError({ code: "leader.unknown" }, reason);
}
