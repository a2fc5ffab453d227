/** The folders, ports and names of a containerized cluster under test. */

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { nodeName } from "../../clusterAccess/addresses.ts";
import {
  getChainPort,
  getInitialNodeNumbers,
  getNodePorts,
  host,
} from "../../clusterAccess/ports.ts";

/** All folders are absolute paths on the host, and are mounted into containers. */
export type ContainerLayout = {
  readonly composeFile: string;
  readonly chain: string;
  readonly sockets: string;
  readonly contract: string;
  readonly clocks: string;
  readonly diskConditions: string;
  readonly logs: string;
  /** The nodes in order, starting with node1. */
  readonly nodes: readonly NodeLayout[];
  readonly chainPort: number;
};

export type NodeLayout = {
  readonly number: number;
  /** The name of the node's Compose service. */
  readonly name: string;
  readonly disk: string;
  /** The port that is published on the host's loopback address. */
  readonly port: number;
  readonly url: string;
};

export type LayoutOptions = {
  readonly dataDir: string;
  readonly nodeCount: number;
  readonly basePort: number;
  /** The folder for Unix sockets. Its path must be short, because socket paths have a length limit. */
  readonly sockets: string;
};

export function createContainerLayout({
  dataDir,
  nodeCount,
  basePort,
  sockets,
}: LayoutOptions): ContainerLayout {
  const clusterPath = (...path: readonly string[]) => join(dataDir, "cluster", ...path);
  return {
    composeFile: clusterPath("compose.json"),
    chain: clusterPath("chain"),
    sockets,
    contract: clusterPath("contract"),
    clocks: clusterPath("clocks"),
    diskConditions: clusterPath("disk-conditions"),
    logs: clusterPath("logs"),
    nodes: getInitialNodeNumbers(nodeCount).map((number) => {
      const [name, port] = [nodeName(number), getNodePorts(basePort, number).http];
      return { number, name, disk: clusterPath(name), port, url: `http://${host}:${port}` };
    }),
    chainPort: getChainPort(basePort),
  };
}

/** Creates the folders in advance. Otherwise Docker would create them, owned by root. */
export async function makeFolders(layout: ContainerLayout): Promise<void> {
  const { chain, contract, clocks, diskConditions, logs, nodes } = layout;
  for (const folder of [
    chain,
    contract,
    clocks,
    diskConditions,
    logs,
    ...nodes.map(({ disk }) => disk),
  ]) {
    await mkdir(folder, { recursive: true });
  }
}

/** The host name under which other members reach a node. It resolves only on the node's peer networks. */
export function meshAlias(name: string): string {
  return `${name}.mesh`;
}

/** Lists every pair of nodes. Each pair has its own network. */
export function listLinks({ nodes }: Pick<ContainerLayout, "nodes">): readonly Link[] {
  return nodes.flatMap(({ number }) =>
    nodes
      .filter((other) => other.number > number)
      .map((other) => ({
        key: `link-${number}-${other.number}`,
        numbers: [number, other.number],
      })),
  );
}

export type Link = { readonly key: string; readonly numbers: readonly number[] };
