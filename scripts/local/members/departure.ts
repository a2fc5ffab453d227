/**
 * Takes a node out. Its process runs on until the others have gone on without it: before that,
 * their agreement may still need it, and a restart of them all would wait for it.
 */

import { setTimeout as delay } from "node:timers/promises";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import type { Membership } from "../../contracts/membership.ts";
import { describeError } from "../../lib/failure.ts";
import { nodeName } from "../../target/addresses.ts";
import type { Context } from "../context.ts";
import { endWorkloads } from "../workloads.ts";
import { agentServiceName, type MemberChange, pollIntervalMs } from "./change.ts";
import { createOperator, type Operator } from "./operator.ts";
import { removeRecordedNode, requireNode, updateRecordedNode } from "./recordedNodes.ts";
import { fetchStatus, hasCommittedInMandate, isLive } from "./status.ts";

const graceMs = 3_500;

/**
 * Resolves once the node is gone from the roster, from this machine and from the record.
 *
 * @param wallet the node's, lower case
 * @throws Error saying why the operator cannot ask for its removal; then the node stays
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
  // If a start resumes this departure, the node may have registered again, and have counted before.
  const counted = isResumed || state !== "pending";
  const left = await waitUntilRemoved(change, operator, { wallet, counted, removedBy: null });
  await finish(change, operator, wallet, left);
}

type LeavingNode = {
  readonly wallet: string;
  /** Whether a roster may have counted the node. A pending node that is dropped was in none. */
  readonly counted: boolean;
  /** The first mandate seen without the node; `null` while it is a member. */
  readonly removedBy: number | null;
};

async function waitUntilRemoved(
  { context, log, signal }: MemberChange,
  operator: Operator,
  first: LeavingNode,
): Promise<Membership> {
  let leavingNode = first;
  const { wallet } = first;
  for (;;) {
    const membership = await operator.membership().catch(() => null);
    if (membership === null) log("departing: waits for the chain to answer");
    else {
      // This is refused only if something has changed since. The next poll shows that.
      await requestRemovalIn(membership, operator, wallet).catch(() => undefined);
      leavingNode = updateLeavingNode(membership, leavingNode);
      const waitsFor = await findObstacle(context, membership, leavingNode);
      if (waitsFor === null) {
        log(
          leavingNode.counted
            ? `removed in mandate ${leavingNode.removedBy}`
            : "dropped, never a member",
        );
        return membership;
      }
      log(`departing: ${waitsFor}`);
    }
    await delay(pollIntervalMs, undefined, { signal });
  }
}

function updateLeavingNode(
  { members, mandate }: Membership,
  leavingNode: LeavingNode,
): LeavingNode {
  const isMember = members.some((seat) => seat.wallet === leavingNode.wallet);
  return isMember
    ? { ...leavingNode, counted: true, removedBy: null }
    : { ...leavingNode, removedBy: leavingNode.removedBy ?? mandate };
}

/** The node's state in the contract before its removal is requested. */
type MembershipState = "member" | "pending" | "absent";

const messagesByState: Readonly<Record<MembershipState, string>> = {
  member: "departing: asked for on the chain",
  pending: "departing: it was not a member yet",
  absent: "not a member: the chain is asked for nothing",
};

async function requestRemoval(operator: Operator, wallet: string): Promise<MembershipState> {
  return requestRemovalIn(await operator.membership(), operator, wallet);
}

/** Also works for a node that was removed before it started again, and so registered again. */
async function requestRemovalIn(
  { members, pending }: Membership,
  operator: Operator,
  wallet: string,
): Promise<MembershipState> {
  const member = members.find((seat) => seat.wallet === wallet);
  const seat = member ?? pending.find((other) => other.wallet === wallet);
  if (seat === undefined) return "absent";
  if (!seat.departing) await operator.retire(seat.tokenId);
  return member === undefined ? "pending" : "member";
}

/** @returns what the departure waits for; `null` if the node is out and nobody needs it */
async function findObstacle(
  context: Context,
  membership: Membership,
  { wallet, counted, removedBy }: LeavingNode,
): Promise<string | null> {
  if (removedBy === null) return whyStillMember(context, membership, wallet);
  if (!counted) return null;
  const committed = await Promise.all(
    membership.members.map(({ endpoint }) => hasCommittedInMandate(endpoint, removedBy)),
  );
  if (committed.includes(true)) return null;
  return `removed by mandate ${removedBy}; waits for the others to go on without it`;
}

/** The leader removes no node without which the others would lack a quorum of live members. */
async function whyStillMember(
  { record }: Context,
  { members }: Membership,
  wallet: string,
): Promise<string> {
  const others = members.filter((seat) => seat.wallet !== wallet);
  const statuses = await Promise.all(others.map(({ endpoint }) => fetchStatus(endpoint)));
  const notLive = others.filter((_, position) => !isLive(statuses[position] ?? null));
  const needed = quorumSize(others.length);
  if (others.length - notLive.length >= needed) return "waits for the leader to remove it";
  const names = new Map(record().nodes.map((node) => [node.wallet, nodeName(node.number)]));
  const list = notLive.map((seat) => names.get(seat.wallet) ?? `token-${seat.tokenId}`).join(", ");
  return `waits until a quorum without it is live, ${needed} of ${others.length}; not live: ${list}`;
}

async function finish(
  { context, number, log }: MemberChange,
  operator: Operator,
  wallet: string,
  { members }: Membership,
): Promise<void> {
  const { supervisor, layout } = context;
  const name = nodeName(number);
  const ended = supervisor.isRunning(name) ? "process ended" : "had ended before";
  await supervisor.stop([name], graceMs);
  await supervisor.stop([agentServiceName(number)], graceMs);
  log(`${ended}; its disk stays in ${layout.nodeDir(name)}`);
  const containers = await endWorkloads(layout, number).catch((error: unknown) => {
    log(describeError(error));
    return [];
  });
  if (containers.length > 0) log(`its containers ended: ${containers.join(", ")}`);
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
