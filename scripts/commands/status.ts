/** `status`: shows the state of this machine's cluster, node by node. */

import type { Command } from "commander";
import { composeOption, dataDirOption } from "../lib/arguments.ts";
import { columns } from "../lib/columns.ts";
import { exitCodes, newCommand, type Result } from "../lib/command.ts";
import { complain } from "../lib/terminal.ts";
import { openCluster } from "./fault/open.ts";
import { longTroubles, tableOf } from "./fault/table.ts";

type Parsed = { readonly dataDir: string; readonly compose?: string };

export function command(): Command {
  return newCommand({
    name: "status",
    description: "Shows the cluster that `start` or `docker compose up` runs from here.",
    examples: [
      ["status", "each node's slot, role, leader and health"],
      ["status --json | jq .nodes[].status.role", "for programs"],
    ],
    ends: ["every node serves", "one does not, or nothing runs"],
  })
    .addOption(dataDirOption("the data directory of a cluster of `start`"))
    .addOption(composeOption());
}

export async function main(args: readonly string[]): Promise<Result> {
  const status = command().parse(args, { from: "user" });
  const { dataDir, compose = null } = status.opts<Parsed>();
  const dataDirIsDefault = status.getOptionValueSource("dataDir") === "default";
  const cluster = await openCluster({ dataDir, dataDirIsDefault, project: compose }, complain);
  const observation = await cluster.look();
  const serves = observation.nodes.every(({ trouble }) => trouble === null);
  const exitCode = serves ? exitCodes.done : exitCodes.notDone;
  // A cluster that is starting has no contracts yet.
  const contracts = await cluster.contracts().catch(() => ({}));
  const troubles = longTroubles(observation);
  const text = [
    tableOf(observation, null),
    ...columns(Object.entries(contracts)).map((row) => `  ${row}`),
    ...(troubles.length === 0 ? [] : ["", ...troubles]),
  ].join("\n");
  return { exitCode, document: { ...observation, ...contracts }, text };
}
