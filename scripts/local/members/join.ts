/** Adds a node: starts its guest agent, assigns it a token, starts its process, and waits until it is a member. */

import { setTimeout as delay } from "node:timers/promises";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { localRpcUrl, nodeName, nodeUrl } from "../../clusterAccess/addresses.ts";
import { guestSocket } from "../../clusterAccess/layout.ts";
import { ChangeError, describeError } from "../../lib/failure.ts";
import { setUp } from "../chain/setup.ts";
import type { Context } from "../context.ts";
import { isReady } from "../node.ts";
import { blockDelayMs, startAgents, startNode, startTimeoutMs } from "../nodes.ts";
import { agentServiceName, type MemberChange, pollIntervalMs, type WaitLimits } from "./change.ts";
import { createOperator } from "./operator.ts";
import { removeRecordedNode, updateRecordedNode } from "./recordedNodes.ts";
import { fetchLag, fetchStatus, isLive, type NodeStatus } from "./status.ts";

const graceMs = 3_500;

/**
 * Resolves once the node serves as a member. The leader admits it automatically. After a timeout the node keeps
 * running, and may still be admitted.
 *
 * @throws ChangeError
 */
export async function join(change: MemberChange, limits: WaitLimits): Promise<void> {
  const { context, number, log, signal } = change;
  const name = nodeName(number);
  try {
    await startAgents(context, agentServiceName(number), [number]);
    log(`guest agent at ${guestSocket(context.record().socketDir, name)}`);
    const wallet = await provisionWallet(change);
    await startNode(context, number);
    log(`started at ${nodeUrl(context.record(), number)}`);
    await waitUntilMember(change, wallet, limits);
    log(await describeAdmission(context, name, wallet));
  } catch (error) {
    signal.throwIfAborted();
    if (!context.supervisor.isRunning(name)) await undoJoin(change);
    throw new ChangeError(describeError(error), { cause: error });
  }
}

/**
 * Funds the node's wallet and assigns it a token.
 * @returns the wallet's address
 */
async function provisionWallet({ context, number, log }: MemberChange): Promise<string> {
  const { socketDir, basePort, deployment } = context.record();
  const name = nodeName(number);
  const { nodes } = await setUp({
    rpcUrl: localRpcUrl(basePort),
    agents: [{ name, endpoint: guestSocket(socketDir, name) }],
    contract: deployment?.contract ?? null,
    timeoutMs: startTimeoutMs + blockDelayMs(context),
  });
  const wallet = nodes[0]?.wallet;
  if (wallet === undefined) throw new ChangeError(`${name} has no wallet`);
  await updateRecordedNode(context, number, { wallet });
  log(`wallet ${wallet} funded, a token minted and assigned to it`);
  return wallet;
}

async function waitUntilMember(
  change: MemberChange,
  wallet: string,
  limits: WaitLimits,
): Promise<void> {
  const { timeoutMs, abandoned } = limits;
  const { context, number, log, signal } = change;
  const [name, url] = [nodeName(number), nodeUrl(context.record(), number)];
  const deadlineMs = performance.now() + timeoutMs;
  for (;;) {
    context.supervisor.requireRunning(name);
    const status = await fetchStatus(url);
    if (isLive(status) && (await isReady(url))) return;
    const progress = await describeProgress(status, wallet);
    log(progress);
    if (abandoned.aborted || performance.now() > deadlineMs) {
      throw new ChangeError(
        `${name} does not serve as a member after ${timeoutMs / 1_000} s: ${progress}; it keeps trying in the background, ` +
          `see ${url}/status and ${context.layout.log(name)}`,
      );
    }
    await delay(pollIntervalMs, undefined, { signal });
  }
}

async function describeProgress(status: NodeStatus | null, wallet: string): Promise<string> {
  if (status === null) return "its process is starting";
  switch (status.role) {
    case "unregistered":
      return status.waitingFor === undefined ? "registering" : `waiting for ${status.waitingFor}`;
    case "pending": {
      const { leader } = status;
      const lag = leader === null ? null : await fetchLag(leader.endpoint, wallet);
      return lag === null ? "pending" : `pending, ${lag} entries behind`;
    }
    default:
      return "in the roster, not serving yet";
  }
}

async function describeAdmission(context: Context, name: string, wallet: string): Promise<string> {
  const { mandate, members } = await createOperator(context).membership();
  const rank = members.findIndex((member) => member.wallet === wallet) + 1;
  if (rank === 0)
    throw new ChangeError(`${name} was admitted, and removed again by mandate ${mandate}`);
  const count = members.length;
  return `admitted in mandate ${mandate}: member ${rank} of ${count}, quorum ${quorumSize(count)}`;
}

/** Removes a node that never started, or exited before it became a member. Only its disk is kept. */
async function undoJoin({ context, number, log }: MemberChange): Promise<void> {
  const wallet = context.record().nodes.find((node) => node.number === number)?.wallet ?? null;
  try {
    const operator = createOperator(context);
    const { standing, tokenId } =
      wallet === null ? { standing: "none", tokenId: 0n } : await operator.node(wallet);
    if (standing === "active") return;
    if (standing === "pending") await operator.retire(tokenId);
    if (standing !== "revoked" && tokenId !== 0n) await operator.takeBack(tokenId);
    await context.supervisor.stop([agentServiceName(number)], graceMs);
    await removeRecordedNode(context, number);
    log("did not join, and was removed");
  } catch (error) {
    log(`cannot be removed: ${describeError(error)}; the next start will include it`);
  }
}
