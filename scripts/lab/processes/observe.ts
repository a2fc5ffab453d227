/** The state of a cluster of processes, as seen from outside. */
import { existsSync } from "node:fs";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { localRpcUrl, nodeName, nodeUrl } from "../../clusterAccess/addresses.ts";
import { guestSocket, type Layout } from "../../clusterAccess/layout.ts";
import type { ClusterRecord } from "../../clusterAccess/record.ts";
import { requireRunningRecord } from "../../clusterAccess/runningCluster.ts";
import { fetchQuantity } from "../../contracts/outbox.ts";
import { ChangeError } from "../../lib/failure.ts";
import { isRunning } from "../../lib/identity.ts";
import { isStopped } from "../../lib/stopped.ts";
import type { NodeFaultLabel } from "../../local/control/messages.ts";
import {
  noAgentLabel,
  type Observation,
  type ObservedNode,
  observeNode,
} from "../../local/observation.ts";
import type { FaultInjector } from "../faultInjector.ts";
import { findContracts } from "../findContracts.ts";

export type Observer = Pick<FaultInjector, "observe" | "contracts">;

const chainTimeoutMs = 2_000;
const searchTimeoutMs = 10_000;

export function observeProcesses(
  layout: Layout,
  fetchNotes: () => Promise<readonly NodeFaultLabel[]>,
): Observer {
  return {
    async observe() {
      // A supervisor that is starting or stopping accepts no requests, and has no injected faults to report.
      const notes = await fetchNotes().catch(() => []);
      return observe(requireRunningRecord(layout), notes);
    },
    async contracts() {
      const record = requireRunningRecord(layout);
      if (record.contracts !== undefined) return record.contracts;
      const rpc = createRpcEndpoint(localRpcUrl(record.basePort), 0, searchTimeoutMs);
      return findContracts(rpc, requireContract(record));
    },
  };
}

export function requireContract({ deployment }: ClusterRecord): string {
  if (deployment !== null) return deployment.contract;
  throw new ChangeError("there is no contract yet: the cluster is starting");
}

/** @param notes the faults on individual nodes that the supervisor reports */
async function observe(
  record: ClusterRecord,
  notes: readonly NodeFaultLabel[],
): Promise<Observation> {
  const rpc = createRpcEndpoint(localRpcUrl(record.basePort), 0, chainTimeoutMs);
  const [nodes, head] = await Promise.all([
    Promise.all(record.nodes.map(({ number }) => observeNode(describeNode(record, number, notes)))),
    fetchQuantity(rpc, "eth_blockNumber", []).then(Number, () => null),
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
