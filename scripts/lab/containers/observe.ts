/** The state of a cluster of containers, as docker and the nodes show it. */

import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import {
  type ClusterContainers,
  type NodeContainer,
  paths,
} from "../../clusterAccess/docker/clusterContainers.ts";
import type { ContainerDescription } from "../../clusterAccess/docker/descriptions.ts";
import { docker } from "../../clusterAccess/docker/docker.ts";
import { fetchBlockNumber } from "../../local/chain/blocks.ts";
import { clonedLabel } from "../../local/control/faults.ts";
import type { FaultLabel } from "../../local/control/messages.ts";
import {
  noAgentLabel,
  type Observation,
  type ObservedNode,
  observeNode,
} from "../../local/observation.ts";

/** @param listFaultLabels returns the labels of any further faults on a node */
export async function observe(
  containers: ClusterContainers,
  rpc: Endpoint,
  listFaultLabels: (node: NodeContainer) => readonly FaultLabel[],
): Promise<Observation> {
  const nodesWithAgent = await findNodesWithAgent(containers.simulator);
  const [nodes, head] = await Promise.all([
    Promise.all(
      containers.nodes.map((node) => {
        const clone = containers.clones.find(({ number }) => number === node.number);
        const marks = [
          ...(nodesWithAgent.has(node.number) ? [] : [noAgentLabel]),
          ...listFaultLabels(node),
          ...(clone?.status === "running" ? [clonedLabel] : []),
        ];
        return observeNode({ ...describeNode(node), marks });
      }),
    ),
    containers.chain.status === "running" ? fetchBlockNumber(rpc).catch(() => null) : null,
  ]);
  return { nodes, head };
}

function describeNode({ number, environment, status }: NodeContainer) {
  return { number, url: environment.get("ENDPOINT") ?? "", process: toProcessState(status) };
}

function toProcessState(status: ContainerDescription["status"]): ObservedNode["process"] {
  if (status === "paused") return "paused";
  return status === "running" ? "runs" : "down";
}

/** Numbers of the nodes whose guest agent's socket is where it should be. */
async function findNodesWithAgent({
  name,
  status,
}: ContainerDescription): Promise<ReadonlySet<number>> {
  if (status !== "running") return new Set();
  const script = `ls ${paths.sockets}/node*/dstack.sock 2>/dev/null || true`;
  const socketMatches = (await docker(["exec", name, "sh", "-c", script])).matchAll(
    /\/node(\d+)\//g,
  );
  return new Set([...socketMatches].map(([, digits]) => Number(digits)));
}
