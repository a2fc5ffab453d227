/** The commands of `fault`, and the action that each asks for. */
import { Argument, type Command, InvalidArgumentError, Option } from "commander";
import type { Action, LeverAct, NodeAct, Partition, Target } from "../../lab/faults/action.ts";
import { targetOf } from "../../lab/faults/targets.ts";
import { wholeNumber } from "../../lib/arguments.ts";
import { readDuration } from "../../lib/duration.ts";
import { linkDelayMsMax, type RpcBehaviour } from "../../local/control/words.ts";

type Decide = (action: Action) => void;

const blocksMax = 200;
const blockTimeSecondsMax = 3_600;

const nodeActs: readonly (readonly [act: NodeAct, about: string])[] = [
  ["kill", "end it by SIGKILL; it stays down until it is restarted"],
  ["pause", "freeze it with SIGSTOP"],
  ["resume", "unfreeze it with SIGCONT (default: all that are paused)"],
  ["restart", "kill it if it runs, and start it on the same disk"],
  ["wipe", "restart it with an empty disk"],
  ["save", "keep a copy of its disk, for a rollback later"],
  ["rollback", "restart it with the copy that was saved"],
  ["clone", "start a second process of it, on a copy of its disk"],
];

export function addNodeCommands(command: Command, decide: Decide): void {
  for (const [act, about] of nodeActs) {
    const mayBeNobody = act === "resume";
    command
      .command(act)
      .description(about)
      .addArgument(targetsArgument(mayBeNobody))
      .action((targets: readonly Target[]) => decide({ kind: "nodes", act, targets }));
  }
}

export function addLeverCommands(command: Command, decide: Decide): void {
  const pull = (target: Target, act: LeverAct) => decide({ kind: "lever", act, targets: [target] });
  command
    .command("partition")
    .description("cut these off from the others")
    .addArgument(targetsArgument(false))
    .addOption(
      new Option("--from <targets...>", "from these alone (default: all others)").argParser(
        collectTargets,
      ),
    )
    .option("--one-way", "they still hear the others")
    .option("--stay", "what was cut before stays cut")
    .action((targets: readonly Target[], { oneWay = false, ...more }: PartitionOptions) =>
      decide({ kind: "lever", act: { kind: "partition", oneWay, ...more }, targets }),
    );
  command
    .command("slow")
    .description("delay its messages to and from the others by this long; 0 ends that")
    .argument("<target>", "a node", targetOf)
    .argument("<ms>", "each way", (text) => wholeNumber(text, 0, linkDelayMsMax))
    .action((target: Target, delayMs: number) => pull(target, { kind: "slow", delayMs }));
  command
    .command("lossy")
    .description("lose this percentage of its packets; 0 ends that")
    .argument("<target>", "a node", targetOf)
    .argument("<percent>", "each way", (text) => wholeNumber(text, 0, 100))
    .action((target: Target, lossPercent: number) => pull(target, { kind: "lossy", lossPercent }));
  command
    .command("clock")
    .description("shift its wall clock by this offset; 0 resets it")
    .argument("<target>", "a node", targetOf)
    .argument("<offset>", "such as +1h, -30m, 90s or 2d", readDuration)
    // Otherwise -30m would be taken for an option.
    .allowUnknownOption()
    .action((target: Target, offMs: number) => pull(target, { kind: "clock", offMs }));
  addRpcCommands(command, pull);
}

type PartitionOptions = Partial<Pick<Partition, "from" | "oneWay" | "stay">>;

const lies = ["mandate", "leader", "roster"] as const;
const answers = [
  "true",
  "away",
  "hangs",
  "slow",
  "over-limit",
  "indexing",
  "late-logs",
] as const satisfies readonly RpcBehaviour[];

function addRpcCommands(command: Command, pull: (target: Target, act: LeverAct) => void): void {
  command
    .command("lies")
    .description("its RPC endpoint lies to it")
    .argument("<target>", "a node", targetOf)
    .addArgument(new Argument("[about]", "what about").choices(lies).default("mandate"))
    .action((target: Target, about: (typeof lies)[number]) =>
      pull(target, {
        kind: "rpc",
        behaviour: about === "leader" ? "lies-successor" : `lies-${about}`,
      }),
    );
  command
    .command("rpc")
    .description(
      "its RPC endpoint fails, or acts as real providers do at times; or tells the truth again",
    )
    .argument("<target>", "a node", targetOf)
    .addArgument(new Argument("<how>", "what it does").choices(answers))
    .action((target: Target, behaviour: (typeof answers)[number]) =>
      pull(target, { kind: "rpc", behaviour }),
    );
}

function targetsArgument(optional: boolean): Argument {
  return new Argument(optional ? "[targets...]" : "<targets...>").argParser(collectTargets);
}

/** @param earlier the targets so far; undefined, commander's default, at the first word */
function collectTargets(text: string, earlier: readonly Target[] | undefined): readonly Target[] {
  return [...(earlier ?? []), targetOf(text)];
}

export function addChainCommands(command: Command, decide: Decide): void {
  const chain = command
    .command("chain")
    .description("stop, delay or reorganise the chain")
    .helpCommand(false);
  chain
    .command("stop")
    .description("stop the chain, and keep its state")
    .action(() => decide({ kind: "chain", act: "stop" }));
  chain
    .command("start")
    .description("start it again from that state")
    .action(() => decide({ kind: "chain", act: "start" }));
  chain
    .command("delay")
    .description("a block every so many seconds; 0: one per transaction, at once")
    .argument("<seconds>", "the time", (text) => wholeNumber(text, 0, blockTimeSecondsMax))
    .action((seconds: number) =>
      decide({ kind: "block-time", seconds: seconds === 0 ? null : seconds }),
    );
  for (const [how, about] of [
    ["reorg", "put empty blocks in the place of the last ones"],
    ["rollback", "take the last blocks back"],
  ] as const) {
    chain
      .command(how)
      .description(`${about}; never those that made the members, nor a cold start`)
      .argument("<blocks>", "how many", (text) => wholeNumber(text, 1, blocksMax))
      .action((blocks: number) => decide({ kind: "take-back", how, blocks }));
  }
}

export function addOtherCommands(command: Command, decide: Decide): void {
  const agent = command
    .command("agent")
    .description("stop or start guest agents")
    .helpCommand(false);
  agent
    .command("stop")
    .description("kill all guest agents, or hide only these nodes' sockets")
    .addArgument(targetsArgument(true))
    .action((targets: readonly Target[] | undefined) =>
      decide({ kind: "stop-agents", targets: targets ?? [] }),
    );
  agent
    .command("start")
    .description("restore all guest agents")
    .action(() => decide({ kind: "start-agents" }));
  command
    .command("handover")
    .description("the leader names this node the next leader, on the chain")
    .argument("<target>", "a follower", oneTarget)
    .action((to: Target) => decide({ kind: "handover", to }));
  command
    .command("heal")
    .description(
      "undo all: links, clocks, RPC, clones, pauses, nodes that are down, chain, guest agents",
    )
    .action(() => decide({ kind: "heal" }));
}

function oneTarget(text: string): Target {
  const target = targetOf(text);
  if (target !== "all") return target;
  throw new InvalidArgumentError("Expected one node: follower, or a number.");
}
