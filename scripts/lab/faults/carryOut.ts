/** Carries out a fault in single steps, and says how the cluster should react. */

import { ChangeError } from "../../lib/failure.ts";
import { becomes } from "../../lib/wait.ts";
import type { RpcBehaviour } from "../../local/control/words.ts";
import { nodeName } from "../../target/addresses.ts";
import { type Breakable, whilePaused } from "../faultInjector.ts";
import { leaderIn, numbersThat, type Observation } from "../observation.ts";
import type { Action, NodeAct, Partition } from "./action.ts";
import {
  afterCuts,
  afterPartition,
  afterReturn,
  allThatRun,
  asBefore,
  everybody,
  whateverBecomesOf,
  withoutThese,
} from "./expectation.ts";
import type { Expected } from "./reaction.ts";
import { resolveTargets } from "./targets.ts";

/** The cluster for a fault, and who is told of the steps. */
export type Scene = {
  readonly cluster: Breakable;
  readonly before: Observation;
  readonly say: (line: string) => void;
};

/**
 * @returns the state that the cluster should reach
 * @throws ChangeError
 */
export async function carryOut(action: Action, scene: Scene): Promise<Expected> {
  const { cluster, before } = scene;
  switch (action.kind) {
    case "nodes":
      return strikeNodes(action, scene);
    case "lever":
      return pullLever(action, scene);
    case "handover":
      return { ...allThatRun(before), leader: await handOver(action, scene) };
    case "chain":
      await cluster.chain[action.act]();
      return action.act === "start" ? allThatRun(before) : asBefore(before);
    case "block-time":
      await setBlockTime(action.seconds, scene);
      return asBefore(before);
    case "take-back":
      await takeBack(action, scene);
      return asBefore(before);
    case "stop-agents":
      await stopAgents(resolveTargets(action.targets, before), scene);
      return asBefore(before);
    case "start-agents":
      if (await cluster.agents.restore()) return asBefore(before);
      throw new ChangeError("all guest agents are already running");
    case "heal":
      await heal(scene);
      return everybody(before);
    default:
      return action satisfies never;
  }
}

type Of<Kind extends Action["kind"]> = Extract<Action, { readonly kind: Kind }>;

async function strikeNodes({ act, targets }: Of<"nodes">, scene: Scene): Promise<Expected> {
  const { cluster, before } = scene;
  const struck =
    act === "resume" && targets.length === 0
      ? numbersThat("paused", before)
      : resolveTargets(targets, before);
  if (struck.length === 0) throw new ChangeError("no node is paused");
  const down = struck.find((number) => numbersThat("down", before).includes(number));
  if (down !== undefined && (act === "kill" || act === "pause" || act === "resume")) {
    throw new ChangeError(`${nodeName(down)} does not run`);
  }
  if (act === "rollback") for (const number of struck) await cluster.disks.requireSaved(number);
  await Promise.all(struck.map((number) => strikeNode(act, number, scene)));
  if (act === "save" || act === "clone") return asBefore(before);
  if (act === "kill" || act === "pause") return withoutThese(struck, before);
  return afterReturn(act, struck, before);
}

async function strikeNode(act: NodeAct, number: number, scene: Scene): Promise<void> {
  const { nodes, disks, clones } = scene.cluster;
  // A node that is paused already must stay paused.
  const copy = (work: () => Promise<void>) =>
    numbersThat("runs", scene.before).includes(number)
      ? whilePaused(scene.cluster, number, work)
      : work();
  switch (act) {
    case "kill":
    case "pause":
    case "resume":
      return nodes[act](number);
    case "save":
      return copy(() => disks.save(number));
    case "clone":
      await copy(() => clones.prepare(number));
      return clones.start(number);
    case "restart":
      return startAgain(number, scene, async () => undefined);
    case "wipe":
      return startAgain(number, scene, () => disks.wipe(number));
    case "rollback":
      return startAgain(number, scene, () => disks.restore(number));
    default:
      return act satisfies never;
  }
}

/** @param work done while the node is down */
async function startAgain(
  number: number,
  { cluster: { nodes }, before }: Scene,
  work: () => Promise<void>,
): Promise<void> {
  if (!numbersThat("down", before).includes(number)) await nodes.kill(number);
  await work();
  await nodes.start(number);
}

async function pullLever({ act, targets }: Of<"lever">, scene: Scene): Promise<Expected> {
  const { cluster, before } = scene;
  const numbers = resolveTargets(targets, before);
  if (act.kind === "partition") return partition(numbers, act, scene);
  await cluster.pull({ ...act, numbers });
  if (act.kind === "clock") return asBefore(before);
  if (act.kind === "rpc") await untilHeard(numbers, act.behaviour, scene);
  return whateverBecomesOf(numbers, before);
}

async function partition(
  numbers: readonly number[],
  { from: named, ...cut }: Partition,
  { cluster, before }: Scene,
): Promise<Expected> {
  const all = before.nodes.map(({ number }) => number);
  const from = named && resolveTargets(named, before);
  requireOthers(numbers, from ?? all);
  await cluster.pull({ ...cut, numbers, from });
  if (from !== undefined && cut.stay !== true) {
    // If every node is on one of the two sides, the larger side has to serve by itself, whichever side is not heard.
    const isSplit = all.every((number) => numbers.includes(number) !== from.includes(number));
    const smaller = numbers.length <= from.length ? numbers : from;
    if (isSplit) return afterPartition(smaller, before, cut.oneWay);
  }
  if (from === undefined && cut.stay !== true) return afterPartition(numbers, before, cut.oneWay);
  return afterCuts([...numbers, ...(from ?? [])], before);
}

/** @throws ChangeError if no link would be cut */
function requireOthers(numbers: readonly number[], from: readonly number[]): void {
  if (from.some((number) => !numbers.includes(number))) return;
  const named = numbers.map(nodeName).join(", ");
  throw new ChangeError(
    `nothing to cut: ${named} would be cut off from no other node; expected some nodes to be left on the other side, ` +
      "as by `fault partition leader`",
  );
}

const heardWithinMs = 5_000;

/** Every lie is about the mandate too: the mandate that a node reports shows whether it has heard one. */
async function untilHeard(
  numbers: readonly number[],
  behaviour: RpcBehaviour,
  { cluster, before }: Scene,
): Promise<void> {
  // A node asks for more than the newest block only when there is a new one.
  await cluster.chain.mine(1);
  if (!behaviour.startsWith("lies-")) return;
  const mandateOf = ({ nodes }: Observation, wanted: number) =>
    nodes.find(({ number }) => number === wanted)?.status?.mandate;
  await becomes(async () => {
    const now = await cluster.observe();
    return numbers.every((number) => mandateOf(now, number) !== mandateOf(before, number));
  }, heardWithinMs);
}

/** @returns the number of the node that should lead now */
async function handOver({ to }: Of<"handover">, scene: Scene): Promise<number> {
  const { cluster, before, say } = scene;
  const leader = leaderIn(before.nodes);
  if (leader === null) throw new ChangeError("the cluster has no leader that could hand over");
  const [number] = resolveTargets([to], before);
  const successor = before.nodes.find((node) => node.number === number);
  const name = nodeName(leader.number);
  if (successor === undefined || successor.number === leader.number) {
    throw new ChangeError(`${name} leads already; expected a follower`);
  }
  await cluster.handOver(leader.number, successor.number);
  say(`${name} has named ${nodeName(successor.number)} the next leader`);
  return successor.number;
}

async function setBlockTime(seconds: number | null, { cluster, say }: Scene): Promise<void> {
  await cluster.chain.setBlockTime(seconds);
  say(seconds === null ? "a block per transaction" : `a block every ${seconds} s`);
}

async function takeBack({ how, blocks }: Of<"take-back">, scene: Scene): Promise<void> {
  const taken = await scene.cluster.chain.takeBack(how, blocks);
  if (taken === 0) {
    throw new ChangeError(
      "nothing taken back: the newest block is one that made the members, or started them again " +
        "after all had ended; try again once there are later ones, as after a hand-over",
    );
  }
  const note = taken < blocks ? ", because the earlier ones registered the members" : "";
  scene.say(`chain: ${taken} of ${blocks} blocks taken back (${how})${note}`);
}

async function stopAgents(numbers: readonly number[], { cluster }: Scene): Promise<void> {
  if (numbers.length === 0) return cluster.agents.stop();
  for (const number of numbers) await cluster.agents.hide(number);
}

/** Heals the parts in the order in which they need each other. */
async function heal({ cluster, before }: Scene): Promise<void> {
  const { agents, chain, clones, nodes } = cluster;
  await agents.restore();
  if (before.head === null) await chain.start();
  await chain.setBlockTime(chain.blockTimeSeconds);
  await cluster.releaseLevers();
  await clones.endAll();
  for (const number of numbersThat("paused", before)) await nodes.resume(number);
  // Clone and original may have replaced one another until neither was started again.
  const { nodes: now } = await cluster.observe();
  for (const { number, process } of now) if (process === "down") await nodes.start(number);
  // Nodes that were lied to ask again only at a new block.
  await chain.mine(1);
}
