/** The folders of a cluster of containers under test, and the names of its parts. */
import { join } from "node:path";
import { makeFolder } from "../../../node/src/folder.ts";
import { nodeName } from "../../target/addresses.ts";
import { firstNumbers, getChainPort, getNodePorts, host } from "../../target/ports.ts";

/** All folders are absolute paths on the host, and are mounted into containers. */
export type ContainerLayout = {
  readonly composeFile: string;
  readonly chain: string;
  readonly sockets: string;
  readonly contract: string;
  readonly clocks: string;
  readonly diskConditions: string;
  readonly logs: string;
  /** node1 is the first. */
  readonly nodes: readonly NodeLayout[];
  readonly chainPort: number;
};

export type NodeLayout = {
  readonly number: number;
  /** Name of its service. */
  readonly name: string;
  readonly disk: string;
  /** A port on the loopback. */
  readonly port: number;
  readonly url: string;
};

export type LayoutOptions = {
  readonly dataDir: string;
  readonly nodeCount: number;
  readonly basePort: number;
  /** A folder whose path is short enough for sockets in it. */
  readonly sockets: string;
};

export function createContainerLayout({
  dataDir,
  nodeCount,
  basePort,
  sockets,
}: LayoutOptions): ContainerLayout {
  const within = (...path: readonly string[]) => join(dataDir, "cluster", ...path);
  return {
    composeFile: within("compose.json"),
    chain: within("chain"),
    sockets,
    contract: within("contract"),
    clocks: within("clocks"),
    diskConditions: within("disk-conditions"),
    logs: within("logs"),
    nodes: firstNumbers(nodeCount).map((number) => {
      const [name, port] = [nodeName(number), getNodePorts(basePort, number).http];
      return { number, name, disk: within(name), port, url: `http://${host}:${port}` };
    }),
    chainPort: getChainPort(basePort),
  };
}

/** Docker would make them itself, but as root. */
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
    await makeFolder(folder);
  }
}

/** The name by which members know a node. It exists only on the node's links. */
export function meshAlias(name: string): string {
  return `${name}.mesh`;
}

/** Each pair of nodes, with its own network. */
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
