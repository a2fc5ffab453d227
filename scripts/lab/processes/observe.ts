/** The state of a cluster of processes, as seen from outside. */
import { existsSync } from "node:fs";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { localRpcUrl, nodeName, nodeUrl } from "../../clusterAccess/addresses.ts";
import { guestSocket } from "../../clusterAccess/layout.ts";
import type { ClusterRecord } from "../../clusterAccess/record.ts";
import { isRunning } from "../../lib/identity.ts";
import { isStopped } from "../../lib/stopped.ts";
import { fetchBlockNumber } from "../../local/chain/blocks.ts";
import type { NodeFaultLabel } from "../../local/control/messages.ts";
import { noAgentLabel, type Observation, type ObservedNode, observeNode } from "../observation.ts";

const chainTimeoutMs = 2_000;

/** @param notes the faults on individual nodes that the supervisor reports */
export async function observe(
  record: ClusterRecord,
  notes: readonly NodeFaultLabel[],
): Promise<Observation> {
  const [nodes, head] = await Promise.all([
    Promise.all(record.nodes.map(({ number }) => observeNode(describeNode(record, number, notes)))),
    fetchBlockNumber(createRpcEndpoint(localRpcUrl(record.basePort), 0, chainTimeoutMs)).catch(
      () => null,
    ),
  ]);
  return { nodes, head };
}

function describeNode(record: ClusterRecord, number: number, notes: readonly NodeFaultLabel[]) {
  const nodeFaults = notes.filter((note) => note.number === number);
  return {
    number,
    url: nodeUrl(record, number),
    process: readProcessState(record, nodeName(number)),
    marks: [...(hasAgent(record, number) ? [] : [noAgentLabel]), ...nodeFaults],
  };
}

function readProcessState({ processes }: ClusterRecord, name: string): ObservedNode["process"] {
  const process = processes.find((each) => each.name === name);
  if (process === undefined || !isRunning(process)) return "down";
  // If the operating system does not report the process state, a paused node shows up as running but unresponsive.
  return isStopped(process.pid) === true ? "paused" : "runs";
}

function hasAgent({ socketDir, processes }: ClusterRecord, number: number): boolean {
  const isAgentRunning = processes.some(
    (process) => /^(?:simulator|agent\d+)$/.test(process.name) && isRunning(process),
  );
  return isAgentRunning && existsSync(guestSocket(socketDir, nodeName(number)));
}
