/**
 * Removes a node from the cluster. Its process keeps running until the remaining members have committed an entry
 * without it. Before that, they may still need it for a quorum, and a cold start would wait for it.
 */

import { setTimeout as delay } from "node:timers/promises";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { nodeName } from "../../clusterAccess/addresses.ts";
import type { Membership } from "../../contracts/membership.ts";
import { describeError } from "../../lib/failure.ts";
import type { Context } from "../context.ts";
import { removeWorkloads } from "../workloads.ts";
import { agentServiceName, type MemberChange, pollIntervalMs } from "./change.ts";
import { createOperator, type Operator } from "./operator.ts";
import { removeRecordedNode, requireNode, updateRecordedNode } from "./recordedNodes.ts";
import { fetchStatus, hasCommittedInMandate, isLive } from "./status.ts";

const graceMs = 3_500;

/**
 * Resolves once the node has been removed from the roster, stopped, and removed from the record.
 *
 * @param wallet the node's wallet address, in lower case
 * @throws Error with the reason if the operator cannot request the removal; the node then stays
 */
export async function depart(change: MemberChange, wallet: string): Promise<void> {
  const { context, number, log } = change;
  const operator = createOperator(context);
  const { leaving: isResumed } = requireNode(context, number);
  await updateRecordedNode(context, number, { leaving: true });
  const state = await requestRemoval(operator, wallet).catch(async (error: unknown) => {
    await updateRecordedNode(context, number, { leaving: false });
    throw error;
  });
  log(messagesByState[state]);
  // Ignores its exit code, which may ask for a restart: a restarted node would register again.
  context.supervisor.expectExit(nodeName(number));
  // If this departure is resumed after a restart, the node may be pending again although it was a member before.
  const mayHaveBeenMember = isResumed || state !== "pending";
  const membershipAfter = await waitUntilRemoved(change, operator, {
    wallet,
    mayHaveBeenMember,
    removedInMandate: null,
  });
  await finish(change, operator, wallet, membershipAfter);
}

type LeavingNode = {
  readonly wallet: string;
  /** Whether the node may have been in a roster. False for a node that is removed while it is still pending. */
  readonly mayHaveBeenMember: boolean;
  /** The first mandate seen without the node; `null` while it is a member. */
  readonly removedInMandate: number | null;
};

async function waitUntilRemoved(
  { context, log, signal }: MemberChange,
  operator: Operator,
  initialNode: LeavingNode,
): Promise<Membership> {
  let leavingNode = initialNode;
  const { wallet } = initialNode;
  for (;;) {
    const membership = await operator.membership().catch(() => null);
    if (membership === null) log("departing: waiting for the chain to respond");
    else {
      // This fails only if the membership has changed in the meantime, which the next poll will show.
      await requestRemovalIn(membership, operator, wallet).catch(() => undefined);
      leavingNode = updateLeavingNode(membership, leavingNode);
      const blocker = await findBlocker(context, membership, leavingNode);
      if (blocker === null) {
        log(
          leavingNode.mayHaveBeenMember
            ? `removed in mandate ${leavingNode.removedInMandate}`
            : "dropped, never a member",
        );
        return membership;
      }
      log(`departing: ${blocker}`);
    }
    await delay(pollIntervalMs, undefined, { signal });
  }
}

function updateLeavingNode(
  { members, mandate }: Membership,
  leavingNode: LeavingNode,
): LeavingNode {
  const isMember = members.some((registeredNode) => registeredNode.wallet === leavingNode.wallet);
  return isMember
    ? { ...leavingNode, mayHaveBeenMember: true, removedInMandate: null }
    : { ...leavingNode, removedInMandate: leavingNode.removedInMandate ?? mandate };
}

/** The node's state in the contract before its removal is requested. */
type MembershipState = "member" | "pending" | "absent";

const messagesByState: Readonly<Record<MembershipState, string>> = {
  member: "departing: removal requested on the chain",
  pending: "departing: it was not a member yet",
  absent: "not a member: no transaction is needed",
};

async function requestRemoval(operator: Operator, wallet: string): Promise<MembershipState> {
  return requestRemovalIn(await operator.membership(), operator, wallet);
}

/** Also handles a node that was removed while it was down, and that registered again when it restarted. */
async function requestRemovalIn(
  { members, pending }: Membership,
  operator: Operator,
  wallet: string,
): Promise<MembershipState> {
  const member = members.find((registeredNode) => registeredNode.wallet === wallet);
  const registeredNode = member ?? pending.find((pendingNode) => pendingNode.wallet === wallet);
  if (registeredNode === undefined) return "absent";
  if (!registeredNode.departing) await operator.retire(registeredNode.tokenId);
  return member === undefined ? "pending" : "member";
}

/** @returns what the departure is waiting for, or `null` if the node has been removed and no member needs it */
async function findBlocker(
  context: Context,
  membership: Membership,
  { wallet, mayHaveBeenMember, removedInMandate }: LeavingNode,
): Promise<string | null> {
  if (removedInMandate === null) return whyStillMember(context, membership, wallet);
  if (!mayHaveBeenMember) return null;
  const committed = await Promise.all(
    membership.members.map(({ endpoint }) => hasCommittedInMandate(endpoint, removedInMandate)),
  );
  if (committed.includes(true)) return null;
  return `removed by mandate ${removedInMandate}; waiting for the other members to continue without it`;
}

/** The leader does not remove a node if the remaining live members would not form a quorum. */
async function whyStillMember(
  { record }: Context,
  { members }: Membership,
  wallet: string,
): Promise<string> {
  const otherMembers = members.filter((registeredNode) => registeredNode.wallet !== wallet);
  const statuses = await Promise.all(otherMembers.map(({ endpoint }) => fetchStatus(endpoint)));
  const notLive = otherMembers.filter((_, position) => !isLive(statuses[position] ?? null));
  const needed = quorumSize(otherMembers.length);
  if (otherMembers.length - notLive.length >= needed) return "waiting for the leader to remove it";
  const names = new Map(record().nodes.map((node) => [node.wallet, nodeName(node.number)]));
  const list = notLive
    .map((registeredNode) => names.get(registeredNode.wallet) ?? `token-${registeredNode.tokenId}`)
    .join(", ");
  return `waiting until a quorum without it is live, ${needed} of ${otherMembers.length}; not live: ${list}`;
}

async function finish(
  { context, number, log }: MemberChange,
  operator: Operator,
  wallet: string,
  { members }: Membership,
): Promise<void> {
  const { supervisor, layout } = context;
  const name = nodeName(number);
  const processOutcome = supervisor.isRunning(name)
    ? "process stopped"
    : "process had already exited";
  await supervisor.stop([name], graceMs);
  await supervisor.stop([agentServiceName(number)], graceMs);
  log(`${processOutcome}; its data is kept in ${layout.nodeDir(name)}`);
  const containers = await removeWorkloads(layout, number).catch((error: unknown) => {
    log(describeError(error));
    return [];
  });
  if (containers.length > 0) log(`removed its containers: ${containers.join(", ")}`);
  await reclaimToken(operator, wallet).catch((error: unknown) => {
    log(`its token is still assigned to it: ${describeError(error)}`);
  });
  await removeRecordedNode(context, number);
  const count = members.length === 1 ? "1 member" : `${members.length} members`;
  log(`left: ${count} now, quorum ${quorumSize(members.length)}`);
}

async function reclaimToken(operator: Operator, wallet: string): Promise<void> {
  await requestRemoval(operator, wallet);
  const { standing, tokenId } = await operator.node(wallet);
  if (standing === "left" && tokenId !== 0n) await operator.takeBack(tokenId);
}
