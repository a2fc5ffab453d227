/** `status`: shows the state of this machine's cluster, node by node. */

import type { Command } from "commander";
import { nodeName } from "../clusterAccess/addresses.ts";
import {
  describeAwaitedRecovery,
  fetchAwaitedRecovery,
  localRecoveryRemedy,
} from "../clusterAccess/awaitedRecovery.ts";
import { withLocalOptions } from "../clusterAccess/options.ts";
import { columns } from "../lib/columns.ts";
import { exitCodes, newCommand, type Result } from "../lib/command.ts";
import { setProgress } from "../lib/progress.ts";
import { printError } from "../lib/terminal.ts";
import { fetchIdentities } from "../local/members/identities.ts";
import { lacksChain } from "../local/members/status.ts";
import { observeCluster } from "./faults/open.ts";
import { describeChain, formatLongProblems, formatStatusTable } from "./faults/table.ts";

type ParsedOptions = { readonly dataDir: string; readonly compose?: string };

export function command(): Command {
  const status = newCommand({
    name: "status",
    description: "Shows the cluster that `start` or `docker compose up` runs from here.",
    examples: [
      ["status", "shows each member's token, wallet, role, leader and health"],
      ["status --json | jq .nodes[].status.role", "prints each node's role"],
    ],
    exitMeanings: [
      "every node serves",
      "a node is not serving or has lost values, or no cluster is running",
    ],
  });
  return withLocalOptions(status);
}

export async function main(args: readonly string[]): Promise<Result> {
  const status = command().parse(args, { from: "user" });
  const { dataDir, compose = null } = status.opts<ParsedOptions>();
  const dataDirIsDefault = status.getOptionValueSource("dataDir") === "default";
  const cluster = await observeCluster({ dataDir, dataDirIsDefault, project: compose }, printError);
  setProgress("Querying the nodes and the chain");
  const observed = await cluster.observe();
  // Unlike the commands that wait for a node, this one also fails for lost values, and for a daemon that keeps failing.
  const observation = {
    ...observed,
    nodes: observed.nodes.map(({ warning, ...node }) => ({
      ...node,
      trouble: [warning, node.trouble].filter(Boolean).join("; ") || null,
    })),
  };
  const allServe = observation.nodes.every(({ trouble }) => trouble === null);
  const exitCode = allServe ? exitCodes.success : exitCodes.failure;
  // A cluster that is starting has no contracts yet.
  const contracts = await cluster.contracts().catch(() => ({}));
  const problemLines = formatLongProblems(observation);
  const responding = observation.nodes.filter((node) => node.status !== null);
  const identities = await fetchIdentities(responding.map(({ url }) => url));
  const awaitedRecovery = allServe
    ? null
    : await fetchAwaitedRecovery(responding.map(({ url }) => url));
  const nodes = observation.nodes.map((node) => {
    const { tokenId = null, wallet = null } = identities.get(node.url) ?? {};
    return { ...node, name: nodeName(node.number), tokenId, wallet };
  });
  const blind = nodes.filter((node) => lacksChain(node.status)).map(({ name }) => name);
  const text = [
    formatStatusTable(observation, identities),
    "",
    ...columns([["chain", describeChain(observation)], ...Object.entries(contracts)]).map(
      (row) => `  ${row}`,
    ),
    ...(problemLines.length === 0 ? [] : ["", ...problemLines]),
    ...(blind.length === 0
      ? []
      : ["", `Note: ${blind.join(", ")} cannot follow the chain. /status says why, in "away".`]),
    ...(awaitedRecovery === null
      ? []
      : ["", `Note: ${describeAwaitedRecovery(awaitedRecovery)}; ${localRecoveryRemedy}.`]),
  ].join("\n");
  const document = {
    ...observation,
    nodes,
    ...contracts,
    ...(awaitedRecovery && { awaitedRecovery }),
  };
  return { exitCode, document, text };
}
