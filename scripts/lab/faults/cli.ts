/** The command line of `fault`. */

import { type Command, Option } from "commander";
import { withLocalOptions } from "../../clusterAccess/options.ts";
import { wholeNumber } from "../../lib/arguments.ts";
import { newCommand } from "../../lib/command.ts";
import type { FaultAction, FaultOptions } from "./action.ts";
import {
  addChainCommands,
  addInjectionCommands,
  addNodeCommands,
  addOtherCommands,
} from "./commands.ts";

type ParsedOptions = Pick<FaultOptions, "dataDir" | "wait" | "timeout"> & {
  readonly compose?: string;
};

const timeoutSecondsMax = 3_600;

const notes = `
A target is leader, follower, a node such as node2 or 2, or all; some commands take several.
Each command waits until the cluster has reacted, and prints its state and any election that took place.
If no cluster is running in .cluster, it uses the one that \`docker compose up\` runs from here.
In a rehearsal's workspace it acts on the rehearsal, which has all faults except clock, clone and agent.
`;

const examples = [
  ["fault kill leader", "another node takes over"],
  ["fault heal", "undoes all faults"],
  ["fault pause 2", "freezes node2"],
  ["fault resume", "unfreezes it"],
  ["fault save 3", "saves a copy of node3's disk"],
  ["fault rollback 3", "restarts node3 from that copy"],
  ["fault handover 2", "the leader hands over to node2"],
  ["fault chain delay 12", "mines a block every 12 s"],
  ["fault chain reorg 3", "replaces the last three blocks"],
  ["fault agent stop 1", "makes node1's guest agent unreachable"],
  ["fault provider 2 503", "after `start --production`: one RPC provider fails"],
  ["start --faults", "needed for the examples below (Linux only)"],
  ["fault partition leader", "the others elect a new leader"],
  ["fault partition 1 --one-way", "node1 can receive but not send"],
  ["fault partition 1 --from 3", "cuts only the link between node1 and node3"],
  ["fault partition 2 --from 1 --stay", "cuts another link as well"],
  ["fault slow 1 200", "adds 200 ms each way; `lossy 1 10` drops 10%"],
  ["fault clone 2", "starts a second node2 on a copy of its disk"],
  ["fault clock leader -30m", "sets its wall clock back by 30 minutes"],
  ["fault lies 2 leader", "node2's RPC endpoint reports a false leader"],
  ["fault rpc 2 hangs", "node2's RPC endpoint never responds"],
] as const;

/** @throws UsageError; HelpWanted for `--help` */
export function parseFaultOptions(args: readonly string[]): FaultOptions {
  let action: FaultAction | null = null;
  const fault = command((chosen) => {
    action = chosen;
  });
  fault.parse(args, { from: "user" });
  if (action === null) throw fault.error("error: expected a command; see --help");
  const { compose = null, ...rest } = fault.opts<ParsedOptions>();
  const dataDirIsDefault = fault.getOptionValueSource("dataDir") === "default";
  return { ...rest, project: compose, dataDirIsDefault, action };
}

export function command(onAction: (action: FaultAction) => void = () => undefined): Command {
  const fault = newCommand({
    name: "fault",
    description: "Injects one fault into a running cluster.",
    notes,
    examples,
    exitMeanings: ["done", "refused, failed or no reaction in time"],
  });
  withLocalOptions(fault)
    .addOption(new Option("--no-wait", "do not wait until the cluster has reacted"))
    .addOption(
      new Option("--timeout <seconds>", "how long to wait for the cluster to react")
        .argParser((text) => wholeNumber(text, 1, timeoutSecondsMax))
        .default(60),
    );
  addNodeCommands(fault, onAction);
  addInjectionCommands(fault, onAction);
  addChainCommands(fault, onAction);
  addOtherCommands(fault, onAction);
  return fault;
}
