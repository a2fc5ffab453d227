/** Refuses a call with `node.unavailable` while this node starts, stops, restores a backup or has outdated data. */
import { lacksAnchor } from "../../consensus/checkpoints/anchors.ts";
import { findClosedReason } from "../../stateMachine/backup/restore.ts";
import type { Member } from "../memberTypes.ts";
import type { NodeState } from "../nodeState.ts";
import { CallError } from "./calls.ts";
import type { NodeApiOptions } from "./nodeApiOptions.ts";

export function requireMember(nodeState: NodeState): Member {
  if (nodeState.stopping) throw unavailableError("the node is stopping");
  const { member } = nodeState;
  if (member === null)
    throw unavailableError(`the node is starting: it waits for ${nodeState.waitingFor}`);
  return member;
}

/**
 * Returns the member. After a restart, throws until the member has applied everything that it may have served before.
 */
export function requireCaughtUp(nodeState: NodeState): Member {
  const member = requireMember(nodeState);
  if (member.isCaughtUp()) return member;
  throw unavailableError(
    member.runner.replica().status === "normal"
      ? "this boot has not applied its log yet"
      : "this boot has not rejoined yet, so it does not know how much of its log is committed",
  );
}

export function refuseDuringRestore(member: Member, service?: string): Member {
  const reason = member.replicated.read((_store, _moment, lookup) =>
    findClosedReason(lookup, service),
  );
  if (reason === null) return member;
  throw unavailableError(reason);
}

/** A restarted member's disk may be an old copy. The backup of a last member and `logs` can still read it. */
export function refuseBehindAnchor(member: Member): void {
  if (member.isCaughtUp()) return;
  const replica = member.runner.replica();
  if (replica.view === null) throw unavailableError("the contract has not been read yet");
  const own = { beginning: replica.membership.beginning, last: replica.log.last };
  if (!lacksAnchor(replica, own)) return;
  throw unavailableError(
    "this member's log lacks the anchor on the chain, so its data are outdated: read at another member, or see /health",
  );
}

export function refuseOnChainLag({ chainLagMsMax, nowMs }: NodeApiOptions, member: Member): void {
  const chainView = member.chainView();
  if (chainLagMsMax === null || chainView === null) return;
  const ageMs = Math.round(nowMs() - chainView.readAtMs);
  if (ageMs <= chainLagMsMax) return;
  throw unavailableError(`the view of the chain is ${ageMs} ms old, more than ${chainLagMsMax}`);
}

export function unavailableError(reason: string): CallError {
  return new CallError({ code: "node.unavailable", reason }, reason);
}
