/** The command line of `fault`. */

import { type Command, Option } from "commander";
import type { Action, FaultOptions } from "../../lab/faults/action.ts";
import { wholeNumber } from "../../lib/arguments.ts";
import { newCommand } from "../../lib/command.ts";
import { withLocalOptions } from "../../target/options.ts";
import {
  addChainCommands,
  addLeverCommands,
  addNodeCommands,
  addOtherCommands,
} from "./commands.ts";

type Parsed = Pick<FaultOptions, "dataDir" | "wait" | "timeout"> & { readonly compose?: string };

const timeoutSecondsMax = 3_600;

const notes = `
A target is leader, follower, a node such as node2 or 2, or all; some commands take several.
Each command waits until the cluster has reacted, and prints its state and any election that took place.
If no cluster is running in .cluster, it uses the one that \`docker compose up\` runs from here.
`;

const examples = [
  ["fault kill leader", "another node takes over"],
  ["fault heal", "undoes all faults"],
  ["fault pause 2", "freezes node2"],
  ["fault resume", "unfreezes it"],
  ["fault save 3", "keep node3's disk, let it go on,"],
  ["fault rollback 3", "and put it back to that moment"],
  ["fault handover 2", "the leader hands over to node2"],
  ["fault chain delay 12", "a block every 12 s"],
  ["fault chain reorg 3", "replaces the last three blocks"],
  ["fault agent stop 1", "makes node1's guest agent unreachable"],
  ["start --faults", "on Linux, for the following:"],
  ["fault partition leader", "the others elect another one"],
  ["fault partition 1 --one-way", "node1 hears the others, and is not heard"],
  ["fault partition 1 --from 3", "only the link between these two is cut"],
  ["fault partition 2 --from 1 --stay", "and one more"],
  ["fault slow 1 200", "200 ms more each way; lossy 1 10: 10 % lost"],
  ["fault clone 2", "a second node2, on a copy of its disk"],
  ["fault clock leader -30m", "its wall clock is half an hour behind"],
  ["fault lies 2 leader", "node2's RPC endpoint names another leader"],
  ["fault rpc 2 hangs", "or never answers"],
] as const;

/** @throws UsageError; HelpWanted for `--help` */
export function parseFaultOptions(args: readonly string[]): FaultOptions {
  let action: Action | null = null;
  const fault = command((chosen) => {
    action = chosen;
  });
  fault.parse(args, { from: "user" });
  if (action === null) throw fault.error("error: expected a command; see --help");
  const { compose = null, ...rest } = fault.opts<Parsed>();
  const dataDirIsDefault = fault.getOptionValueSource("dataDir") === "default";
  return { ...rest, project: compose, dataDirIsDefault, action };
}

export function command(decide: (action: Action) => void = () => undefined): Command {
  const fault = newCommand({
    name: "fault",
    description: "Injects one fault into a running cluster.",
    notes,
    examples,
    ends: ["done", "refused, failed or no reaction in time"],
  });
  withLocalOptions(fault)
    .addOption(new Option("--no-wait", "do not wait until the cluster has reacted"))
    .addOption(
      new Option("--timeout <seconds>", "how long to wait for that")
        .argParser((text) => wholeNumber(text, 1, timeoutSecondsMax))
        .default(60),
    );
  addNodeCommands(fault, decide);
  addLeverCommands(fault, decide);
  addChainCommands(fault, decide);
  addOtherCommands(fault, decide);
  return fault;
}
