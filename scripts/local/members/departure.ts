/**
 * Takes a node out. Its process runs on until the others have gone on without it: before that,
 * their agreement may still need it, and a restart of them all would wait for it.
 */

import { setTimeout as delay } from "node:timers/promises";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import type { Membership } from "../../contracts/membership.ts";
import { reasonOf } from "../../lib/failure.ts";
import { nodeName } from "../../target/addresses.ts";
import type { Context } from "../context.ts";
import { endWorkloads } from "../workloads.ts";
import { agentServiceOf, askAgainMs, type Change } from "./change.ts";
import { type Operator, operatorOf } from "./operator.ts";
import { noteNode, requireNode, strikeNode } from "./roll.ts";
import { isBorneOutAt, isLive, statusAt } from "./status.ts";

const graceMs = 3_500;

/**
 * Resolves once the node is gone from the roster, from this machine and from the record.
 *
 * @param wallet the node's, lower case
 * @throws Error saying why the operator cannot ask for its removal; then the node stays
 */
export async function depart(change: Change, wallet: string): Promise<void> {
  const { context, number, say } = change;
  const operator = operatorOf(context);
  const { leaving: isResumed } = requireNode(context, number);
  await noteNode(context, number, { leaving: true });
  const place = await ask(operator, wallet).catch(async (error: unknown) => {
    await noteNode(context, number, { leaving: false });
    throw error;
  });
  say(requests[place]);
  // Ignores its exit code, which may ask for a restart: a restarted node would register anew.
  context.supervisor.expectEnd(nodeName(number));
  // If a start resumes this departure, the node may have registered anew, and have counted before.
  const counted = isResumed || place !== "pending";
  const left = await untilGone(change, operator, { wallet, counted, removedBy: null });
  await finish(change, operator, wallet, left);
}

type Leaver = {
  readonly wallet: string;
  /** Whether a roster may have counted the node. A pending node that is dropped was in none. */
  readonly counted: boolean;
  /** The first mandate seen without the node; `null` while it is a member. */
  readonly removedBy: number | null;
};

async function untilGone(
  { context, say, signal }: Change,
  operator: Operator,
  first: Leaver,
): Promise<Membership> {
  let leaver = first;
  const { wallet } = first;
  for (;;) {
    const membership = await operator.membership().catch(() => null);
    if (membership === null) say("departing: waits for the chain to answer");
    else {
      // This is refused only if something has changed since. The next look shows that.
      await askIn(membership, operator, wallet).catch(() => undefined);
      leaver = seenIn(membership, leaver);
      const waitsFor = await obstacle(context, membership, leaver);
      if (waitsFor === null) {
        say(leaver.counted ? `removed in mandate ${leaver.removedBy}` : "dropped, never a member");
        return membership;
      }
      say(`departing: ${waitsFor}`);
    }
    await delay(askAgainMs, undefined, { signal });
  }
}

function seenIn({ members, mandate }: Membership, leaver: Leaver): Leaver {
  const isMember = members.some((seat) => seat.wallet === leaver.wallet);
  return isMember
    ? { ...leaver, counted: true, removedBy: null }
    : { ...leaver, removedBy: leaver.removedBy ?? mandate };
}

/** The node's place in the contract before its removal is requested. */
type Place = "member" | "pending" | "absent";

const requests: Readonly<Record<Place, string>> = {
  member: "departing: asked for on the chain",
  pending: "departing: it was not a member yet",
  absent: "not a member: the chain is asked for nothing",
};

async function ask(operator: Operator, wallet: string): Promise<Place> {
  return askIn(await operator.membership(), operator, wallet);
}

/** Also works for a node that was removed before it started again, and so registered anew. */
async function askIn(
  { members, pending }: Membership,
  operator: Operator,
  wallet: string,
): Promise<Place> {
  const member = members.find((seat) => seat.wallet === wallet);
  const seat = member ?? pending.find((other) => other.wallet === wallet);
  if (seat === undefined) return "absent";
  if (!seat.departing) await operator.retire(seat.tokenId);
  return member === undefined ? "pending" : "member";
}

/** @returns what the departure waits for; `null` if the node is out and nobody needs it */
async function obstacle(
  context: Context,
  membership: Membership,
  { wallet, counted, removedBy }: Leaver,
): Promise<string | null> {
  if (removedBy === null) return whyStillMember(context, membership, wallet);
  if (!counted) return null;
  const borneOut = await Promise.all(
    membership.members.map(({ endpoint }) => isBorneOutAt(endpoint, removedBy)),
  );
  if (borneOut.includes(true)) return null;
  return `removed by mandate ${removedBy}; waits for the others to go on without it`;
}

/** The leader removes no node without which the others would lack a quorum of live members. */
async function whyStillMember(
  { record }: Context,
  { members }: Membership,
  wallet: string,
): Promise<string> {
  const others = members.filter((seat) => seat.wallet !== wallet);
  const statuses = await Promise.all(others.map(({ endpoint }) => statusAt(endpoint)));
  const silent = others.filter((_, position) => !isLive(statuses[position] ?? null));
  const needed = quorumSize(others.length);
  if (others.length - silent.length >= needed) return "waits for the leader to remove it";
  const names = new Map(record().nodes.map((node) => [node.wallet, nodeName(node.number)]));
  const list = silent.map((seat) => names.get(seat.wallet) ?? `token-${seat.tokenId}`).join(", ");
  return `waits until a quorum without it is live, ${needed} of ${others.length}; not live: ${list}`;
}

async function finish(
  { context, number, say }: Change,
  operator: Operator,
  wallet: string,
  { members }: Membership,
): Promise<void> {
  const { supervisor, layout } = context;
  const name = nodeName(number);
  const ended = supervisor.isRunning(name) ? "process ended" : "had ended before";
  await supervisor.stop([name], graceMs);
  await supervisor.stop([agentServiceOf(number)], graceMs);
  say(`${ended}; its disk stays in ${layout.nodeDir(name)}`);
  const containers = await endWorkloads(layout, number).catch((error: unknown) => {
    say(reasonOf(error));
    return [];
  });
  if (containers.length > 0) say(`its containers ended: ${containers.join(", ")}`);
  await takeTokenBack(operator, wallet).catch((error: unknown) => {
    say(`its token is still assigned to it: ${reasonOf(error)}`);
  });
  await strikeNode(context, number);
  const count = members.length === 1 ? "1 member" : `${members.length} members`;
  say(`left: ${count} now, quorum ${quorumSize(members.length)}`);
}

async function takeTokenBack(operator: Operator, wallet: string): Promise<void> {
  await ask(operator, wallet);
  const { standing, tokenId } = await operator.node(wallet);
  if (standing === "left" && tokenId !== 0n) await operator.takeBack(tokenId);
}
