/** Executes a fault step by step, and returns how the cluster should react. */

import { nodeName } from "../../clusterAccess/addresses.ts";
import { ChangeError } from "../../lib/failure.ts";
import { pollUntil } from "../../lib/wait.ts";
import type { RpcBehaviour } from "../../local/control/messages.ts";
import { findLeader, isImpaired, nodesInState, type Observation } from "../../local/observation.ts";
import { type ChainFaults, type FaultInjector, whilePaused } from "../faultInjector.ts";
import type { FaultAction, NodeFault, Partition } from "./action.ts";
import {
  expectAfterCuts,
  expectAfterFurtherPartition,
  expectAfterPartition,
  expectAfterReturn,
  expectAllNodes,
  expectOthersRegardless,
  expectRunningNodes,
  expectUnchanged,
  expectWithout,
} from "./expectation.ts";
import type { ExpectedState } from "./reaction.ts";
import { resolveTargets } from "./targets.ts";

/** The cluster, its state before the fault, and a logger for the steps. */
export type FaultContext = {
  readonly cluster: FaultInjector;
  readonly before: Observation;
  readonly log: (line: string) => void;
};

/**
 * @returns the state that the cluster should reach
 * @throws ChangeError
 */
export async function executeFault(
  action: FaultAction,
  context: FaultContext,
): Promise<ExpectedState> {
  const { cluster, before } = context;
  switch (action.kind) {
    case "nodes":
      return applyToNodes(action, context);
    case "lever":
      return applyEnvironmentFault(action, context);
    case "provider":
      await cluster.setProvider(action.number, action.behaviour, action.only);
      return expectUnchanged(before);
    case "handover":
      return { ...expectRunningNodes(before), leader: await handOver(action, context) };
    case "chain":
      await cluster.chain[action.act]();
      return action.act === "start" ? expectRunningNodes(before) : expectUnchanged(before);
    case "block-time":
      await setBlockTime(action.seconds, context);
      return expectUnchanged(before);
    case "take-back":
      await revertBlocks(action, context);
      return expectUnchanged(before);
    case "stop-agents":
      await stopAgents(resolveTargets(action.targets, before), context);
      return expectUnchanged(before);
    case "start-agents":
      if (await cluster.agents.restore()) return expectUnchanged(before);
      throw new ChangeError("all guest agents are already running");
    case "heal":
      await heal(context);
      return expectAllNodes(before);
    default:
      return action satisfies never;
  }
}

type ActionOfKind<Kind extends FaultAction["kind"]> = Extract<FaultAction, { readonly kind: Kind }>;

async function applyToNodes(
  { act, targets }: ActionOfKind<"nodes">,
  context: FaultContext,
): Promise<ExpectedState> {
  const { cluster, before } = context;
  const named =
    act === "resume" && targets.length === 0
      ? nodesInState("paused", before)
      : resolveTargets(targets, before);
  if (named.length === 0) throw new ChangeError("no node is paused");
  const needsProcess = act === "kill" || act === "pause" || act === "resume";
  const stopped = needsProcess ? nodesInState("down", before) : [];
  const affected = named.filter((number) => !stopped.includes(number));
  const stoppedNode = named.find((number) => stopped.includes(number));
  // `all` means the nodes that still run.
  if (stoppedNode !== undefined && (affected.length === 0 || !targets.includes("all"))) {
    throw new ChangeError(`${nodeName(stoppedNode)} is not running`);
  }
  if (act === "rollback") for (const number of affected) await cluster.disks.requireSaved(number);
  await Promise.all(affected.map((number) => applyToNode(act, number, context)));
  if (act === "save" || act === "clone") return expectUnchanged(before);
  if (act === "kill" || act === "pause") return expectWithout(affected, before);
  return expectAfterReturn(act, affected, before);
}

async function applyToNode(act: NodeFault, number: number, context: FaultContext): Promise<void> {
  const { nodes, disks, clones } = context.cluster;
  // A node that is paused already must stay paused.
  const withNodePaused = (work: () => Promise<void>) =>
    nodesInState("runs", context.before).includes(number)
      ? whilePaused(context.cluster, number, work)
      : work();
  switch (act) {
    case "kill":
    case "pause":
    case "resume":
      return nodes[act](number);
    case "save":
      return withNodePaused(() => disks.save(number));
    case "clone":
      await withNodePaused(() => clones.prepare(number));
      return clones.start(number);
    case "restart":
      return restart(number, context, async () => undefined);
    case "wipe":
      return restart(number, context, () => disks.wipe(number));
    case "rollback":
      return restart(number, context, () => disks.restore(number));
    default:
      return act satisfies never;
  }
}

/** @param work runs while the node is down */
async function restart(
  number: number,
  { cluster: { nodes }, before }: FaultContext,
  work: () => Promise<void>,
): Promise<void> {
  if (!nodesInState("down", before).includes(number)) await nodes.kill(number);
  await work();
  await nodes.start(number);
}

async function applyEnvironmentFault(
  { act, targets }: ActionOfKind<"lever">,
  context: FaultContext,
): Promise<ExpectedState> {
  const { cluster, before } = context;
  const numbers = resolveTargets(targets, before);
  if (act.kind === "partition") return partition(numbers, act, context);
  await cluster.applyFault({ ...act, numbers });
  if (act.kind === "clock") return expectUnchanged(before);
  if (act.kind === "rpc") await waitForRpcFault(numbers, act.behaviour, context);
  // A leader whose endpoint names another one ends its term, however late it reads the chain.
  const isDeposing = act.kind === "rpc" && act.behaviour === "lies-successor";
  const leader = findLeader(before.nodes.filter(({ number }) => numbers.includes(number)));
  const endedTerm = isDeposing ? (leader?.status?.term ?? undefined) : undefined;
  return { ...expectOthersRegardless(numbers, before), endedTerm };
}

async function partition(
  numbers: readonly number[],
  { from: named, ...cut }: Partition,
  { cluster, before }: FaultContext,
): Promise<ExpectedState> {
  const allNodes = before.nodes.map(({ number }) => number);
  const from = named && resolveTargets(named, before);
  requireOtherSide(numbers, from ?? allNodes);
  await cluster.applyFault({ ...cut, numbers, from });
  const others = from ?? allNodes.filter((number) => !numbers.includes(number));
  const isSplit = allNodes.every((number) => numbers.includes(number) !== others.includes(number));
  if (!isSplit) return expectAfterCuts([...numbers, ...others], before);
  const smaller = numbers.length <= others.length ? numbers : others;
  if (cut.stay === true && before.nodes.some(isImpaired))
    return expectAfterFurtherPartition(smaller, before, cut.oneWay);
  // The larger side must serve by itself, whichever direction is blocked.
  return expectAfterPartition(smaller, before, cut.oneWay);
}

/** @throws ChangeError if no link would be cut */
function requireOtherSide(numbers: readonly number[], from: readonly number[]): void {
  if (from.some((number) => !numbers.includes(number))) return;
  const named = numbers.map(nodeName).join(", ");
  throw new ChangeError(
    `nothing to cut: ${named} would be cut off from no other node; expected some nodes to be left on the other side, ` +
      "as in `fault partition leader`",
  );
}

const rpcFaultTimeoutMs = 5_000;

/**
 * Every false RPC response also changes the mandate, so the mandate that a node reports shows whether it has received
 * one.
 */
async function waitForRpcFault(
  numbers: readonly number[],
  behaviour: RpcBehaviour,
  { cluster, before }: FaultContext,
): Promise<void> {
  // A node reads the contracts only when it sees a new block, so mine one.
  await cluster.chain.mine(1);
  if (!behaviour.startsWith("lies-")) return;
  const findMandate = ({ nodes }: Observation, nodeNumber: number) =>
    nodes.find(({ number }) => number === nodeNumber)?.status?.mandate;
  await pollUntil(async () => {
    const now = await cluster.observe();
    return numbers.every((number) => findMandate(now, number) !== findMandate(before, number));
  }, rpcFaultTimeoutMs);
}

/** @returns the number of the node that should lead now */
async function handOver({ to }: ActionOfKind<"handover">, context: FaultContext): Promise<number> {
  const { cluster, before, log } = context;
  const leader = findLeader(before.nodes);
  if (leader === null) throw new ChangeError("the cluster has no leader that could hand over");
  const [number] = resolveTargets([to], before);
  const successor = before.nodes.find((node) => node.number === number);
  const name = nodeName(leader.number);
  if (successor === undefined || successor.number === leader.number) {
    throw new ChangeError(`${name} is already the leader; expected a follower`);
  }
  if (before.head === null) {
    throw new ChangeError(
      "the chain is down, and `fault handover` calls the contract in the leader's name: run `fault chain start`, " +
        "or use `etcdctl move-leader`, which needs no chain",
    );
  }
  await cluster.handOver(leader.number, successor.number);
  log(`${name} has named ${nodeName(successor.number)} the next leader`);
  return successor.number;
}

async function setBlockTime(seconds: number | null, { cluster, log }: FaultContext): Promise<void> {
  await cluster.chain.setBlockTime(seconds);
  log(seconds === null ? "a block per transaction" : `a block every ${seconds} s`);
}

async function revertBlocks(
  { how, blocks }: ActionOfKind<"take-back">,
  context: FaultContext,
): Promise<void> {
  const reverted = await context.cluster.chain.revert(how, blocks);
  if (reverted === 0) {
    throw new ChangeError(
      "no block was reverted: the latest block registered the members or recorded a cold start; " +
        "try again once there are later blocks, for example after a handover",
    );
  }
  const note = reverted < blocks ? ", because the earlier ones registered the members" : "";
  context.log(`chain: ${reverted} of ${blocks} blocks reverted (${how})${note}`);
}

async function stopAgents(numbers: readonly number[], { cluster }: FaultContext): Promise<void> {
  if (numbers.length === 0) return cluster.agents.stop();
  for (const number of numbers) await cluster.agents.hide(number);
}

/** Heals the cluster's components in dependency order. */
async function heal({ cluster, before }: FaultContext): Promise<void> {
  const { agents, chain, clones, nodes } = cluster;
  await agents.restore();
  await restoreChain(chain, before.head !== null);
  await cluster.clearFaults();
  await clones.endAll();
  for (const number of nodesInState("paused", before)) await nodes.resume(number);
  // A clone and its original replace each other whenever one restarts, so the original may now be down.
  const { nodes: now } = await cluster.observe();
  for (const { number, process } of now) if (process === "down") await nodes.start(number);
  // Nodes that got false RPC responses reread the chain only when there is a new block.
  await chain.mine(1);
}

/** Makes the chain run with the block time of the cluster's start. */
async function restoreChain(chain: ChainFaults, isRunning: boolean): Promise<void> {
  const seconds = chain.blockTimeSeconds;
  // anvil accepts a fraction of a second only on its command line, so only a restart restores it.
  const isFraction = seconds !== null && !Number.isInteger(seconds);
  if (isRunning && isFraction) await chain.stop();
  if (!isRunning || isFraction) await chain.start();
  if (!isFraction) await chain.setBlockTime(seconds);
}
