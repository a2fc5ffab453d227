/** The subcommands of `fault`, and the action that each subcommand requests. */
import { Argument, type Command, InvalidArgumentError, Option } from "commander";
import { providerCount } from "../../clusterAccess/ports.ts";
import { blockTimeSecondsMax, wholeNumber } from "../../lib/arguments.ts";
import { readDuration } from "../../lib/duration.ts";
import {
  linkDelayMsMax,
  type ProviderBehaviour,
  type ProviderCallers,
  providerBehaviours,
  providerCallers,
  type RpcBehaviour,
} from "../../local/control/messages.ts";
import type { EnvironmentFault, FaultAction, NodeFault, Partition, Target } from "./action.ts";
import { parseTarget } from "./targets.ts";

type OnAction = (action: FaultAction) => void;

const blocksMax = 200;

const nodeFaultDescriptions: readonly (readonly [act: NodeFault, about: string])[] = [
  ["kill", "kill a node with SIGKILL; it stays down until it is restarted"],
  ["pause", "freeze a node with SIGSTOP"],
  ["resume", "unfreeze a node with SIGCONT (default: all that are paused)"],
  ["restart", "kill a node if it is running, and start it on the same disk"],
  ["wipe", "restart a node with an empty disk"],
  ["save", "save a copy of a node's disk for a later rollback"],
  ["rollback", "restart a node from its saved disk"],
  ["clone", "start a second instance of a node on a copy of its disk"],
];

export function addNodeCommands(command: Command, onAction: OnAction): void {
  for (const [act, description] of nodeFaultDescriptions) {
    const isTargetOptional = act === "resume";
    command
      .command(act)
      .description(description)
      .addArgument(targetsArgument(isTargetOptional))
      .action((targets: readonly Target[]) => onAction({ kind: "nodes", act, targets }));
  }
}

export function addInjectionCommands(command: Command, onAction: OnAction): void {
  const inject = (target: Target, act: EnvironmentFault) =>
    onAction({ kind: "lever", act, targets: [target] });
  command
    .command("partition")
    .description("isolate these nodes from the others")
    .addArgument(targetsArgument(false))
    .addOption(
      new Option(
        "--from <targets...>",
        "isolate them only from these nodes (default: all others)",
      ).argParser(collectTargets),
    )
    .option("--one-way", "they can still receive from the others")
    .option("--stay", "keep existing partitions")
    .action((targets: readonly Target[], { oneWay = false, ...more }: PartitionOptions) =>
      onAction({ kind: "lever", act: { kind: "partition", oneWay, ...more }, targets }),
    );
  command
    .command("slow")
    .description("delay a node's messages to and from the others; 0 removes the delay")
    .argument("<target>", "a node", parseTarget)
    .argument("<ms>", "the delay in each direction", (text) => wholeNumber(text, 0, linkDelayMsMax))
    .action((target: Target, delayMs: number) => inject(target, { kind: "slow", delayMs }));
  command
    .command("lossy")
    .description("drop a percentage of a node's packets; 0 stops the loss")
    .argument("<target>", "a node", parseTarget)
    .argument("<percent>", "the loss in each direction", (text) => wholeNumber(text, 0, 100))
    .action((target: Target, lossPercent: number) =>
      inject(target, { kind: "lossy", lossPercent }),
    );
  command
    .command("clock")
    .description("shift a node's wall clock by an offset; 0 resets it")
    .argument("<target>", "a node", parseTarget)
    .argument("<offset>", "such as +1h, -30m, 90s or 2d", readDuration)
    // Otherwise -30m would be taken for an option.
    .allowUnknownOption()
    .action((target: Target, offMs: number) => inject(target, { kind: "clock", offMs }));
  addRpcCommands(command, inject);
}

type PartitionOptions = Partial<Pick<Partition, "from" | "oneWay" | "stay">>;

const falsifiableData = ["mandate", "leader", "roster"] as const;
const rpcBehaviours = [
  "true",
  "away",
  "hangs",
  "slow",
  "over-limit",
  "indexing",
  "late-logs",
] as const satisfies readonly RpcBehaviour[];

function addRpcCommands(
  command: Command,
  inject: (target: Target, act: EnvironmentFault) => void,
): void {
  command
    .command("lies")
    .description("make a node's RPC endpoint return false data")
    .argument("<target>", "a node", parseTarget)
    .addArgument(
      new Argument("[about]", "the data to falsify").choices(falsifiableData).default("mandate"),
    )
    .action((target: Target, about: (typeof falsifiableData)[number]) =>
      inject(target, {
        kind: "rpc",
        behaviour: about === "leader" ? "lies-successor" : `lies-${about}`,
      }),
    );
  command
    .command("rpc")
    .description(
      "make a node's RPC endpoint fail or misbehave like a real provider; the behaviour `true` makes it healthy again",
    )
    .argument("<target>", "a node", parseTarget)
    .addArgument(
      new Argument(
        "<how>",
        "the endpoint's behaviour; true means healthy, and away means unreachable",
      ).choices(rpcBehaviours),
    )
    .action((target: Target, behaviour: (typeof rpcBehaviours)[number]) =>
      inject(target, { kind: "rpc", behaviour }),
    );
}

function targetsArgument(optional: boolean): Argument {
  return new Argument(optional ? "[targets...]" : "<targets...>").argParser(collectTargets);
}

/** @param previous the targets parsed so far; for the first argument commander passes undefined */
function collectTargets(text: string, previous: readonly Target[] | undefined): readonly Target[] {
  return [...(previous ?? []), parseTarget(text)];
}

export function addChainCommands(command: Command, onAction: OnAction): void {
  const chain = command
    .command("chain")
    .description("stop, delay or reorganise the chain")
    .helpCommand(false);
  chain
    .command("stop")
    .description("stop the chain, and keep its state")
    .action(() => onAction({ kind: "chain", act: "stop" }));
  chain
    .command("start")
    .description("restart the chain from its saved state")
    .action(() => onAction({ kind: "chain", act: "start" }));
  chain
    .command("delay")
    .description("set the block time; 0 mines each transaction immediately")
    .argument("<seconds>", "the time between blocks, in whole seconds", parseChainDelay)
    .action((seconds: number) =>
      onAction({ kind: "block-time", seconds: seconds === 0 ? null : seconds }),
    );
  for (const [how, description] of [
    ["reorg", "replace the last blocks with empty ones"],
    ["rollback", "remove the last blocks"],
  ] as const) {
    chain
      .command(how)
      .description(
        `${description}; blocks with a member's registration or a cold start are never affected`,
      )
      .argument("<blocks>", "the number of blocks", (text) => wholeNumber(text, 1, blocksMax))
      .action((blocks: number) => onAction({ kind: "take-back", how, blocks }));
  }
}

function parseChainDelay(text: string): number {
  if (!/^\d*\.\d+$/.test(text)) return wholeNumber(text, 0, blockTimeSecondsMax);
  throw new InvalidArgumentError(
    "Expected whole seconds, because anvil accepts a fraction only when it starts. " +
      `Stop the cluster, and run \`start --block-time ${text}\`.`,
  );
}

export function addOtherCommands(command: Command, onAction: OnAction): void {
  const agent = command
    .command("agent")
    .description("stop or start guest agents")
    .helpCommand(false);
  agent
    .command("stop")
    .description("kill all guest agents, or hide only these nodes' sockets")
    .addArgument(targetsArgument(true))
    .action((targets: readonly Target[] | undefined) =>
      onAction({ kind: "stop-agents", targets: targets ?? [] }),
    );
  agent
    .command("start")
    .description("restore all guest agents")
    .action(() => onAction({ kind: "start-agents" }));
  command
    .command("provider")
    .description("make one RPC provider of `start --production` or a rehearsal fail")
    .argument("<number>", `the provider, 1 to ${providerCount}`, (text) =>
      wholeNumber(text.replace(/^provider/, ""), 1, providerCount),
    )
    .addArgument(new Argument("<how>", "the provider's behaviour").choices(providerBehaviours))
    .addOption(
      new Option(
        "--only <callers>",
        "change only this account; the members' URLs end in /1 (default: both)",
      ).choices(providerCallers),
    )
    .action((number: number, behaviour: ProviderBehaviour, scope: { only?: ProviderCallers }) =>
      onAction({ kind: "provider", number, behaviour, ...scope }),
    );
  command
    .command("handover")
    .description("transfer leadership to this node through the chain")
    .argument("<target>", "a follower", parseSingleTarget)
    .action((to: Target) => onAction({ kind: "handover", to }));
  command
    .command("heal")
    .description(
      "undo all faults: links, clocks, RPC, providers, clones, pauses, stopped nodes, chain, guest agents",
    )
    .action(() => onAction({ kind: "heal" }));
}

function parseSingleTarget(text: string): Target {
  const target = parseTarget(text);
  if (target !== "all") return target;
  throw new InvalidArgumentError("Expected one node: follower, or a number.");
}
