/** The ports of a local cluster, and whether they are free. All are on the loopback. */

import { createServer, type Server } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { StartError } from "../lib/failure.ts";

export type NodePorts = {
  /** node1 has number 1. */
  readonly number: number;
  readonly http: number;
  readonly peer: number;
};

export type Ports = {
  readonly chain: number;
  readonly pccs: number;
  readonly nodes: readonly NodePorts[];
};

export const host = "127.0.0.1";
/** Maximum number of nodes at the same time. */
export const nodeCountMax = 21;
const peerOffset = 100;
/** A node number is never reused, and each number has its own ports. */
export const nodeNumberMax = peerOffset - 1;
/** Long enough for a cluster to begin listening there. */
const reservedMs = 60_000;
/** Leads from 8081 to 8545, where chain tools expect a development chain. */
const chainOffset = 464;
/** Right after the chain: 8546. */
const pccsOffset = chainOffset + 1;
export const basePortMax = 65_535 - pccsOffset;

export function getPorts(basePort: number, numbers: readonly number[]): Ports {
  return {
    chain: getChainPort(basePort),
    pccs: getPccsPort(basePort),
    nodes: numbers.map((number) => getNodePorts(basePort, number)),
  };
}

export function getChainPort(basePort: number): number {
  return basePort + chainOffset;
}

/** The port on which the simulator serves the collateral for verifying quotes. */
export function getPccsPort(basePort: number): number {
  return basePort + pccsOffset;
}

export function getNodePorts(basePort: number, number: number): NodePorts {
  const http = basePort + number - 1;
  return { number, http, peer: http + peerOffset };
}

/** The numbers of a new cluster's nodes. */
export function firstNumbers(count: number): readonly number[] {
  return Array.from({ length: count }, (_, position) => position + 1);
}

/**
 * @param remedy what a user can do about it
 * @throws StartError naming every port that something else listens on
 */
export async function requireFree(ports: readonly Port[], remedy: string): Promise<void> {
  const taken = await findTaken(ports);
  if (taken.length === 0) return;
  const list = taken.map(({ port, use }) => `${port} (${use})`).join(", ");
  const are = taken.length === 1 ? "port is" : "ports are";
  throw new StartError(`${are} in use: ${list}; ${remedy}`);
}

/**
 * Finds a base port whose block is free, and reserves it for a minute. If others have reserved all blocks, it waits for
 * one of them.
 *
 * @param forMs longer, where images are built first. A reservation also ends with the process.
 * @throws StartError when no block becomes free
 */
export async function findBasePort(nodeCount: number, forMs = reservedMs): Promise<number> {
  const endMs = performance.now() + 2 * reservedMs;
  for (;;) {
    const found = await findFreeBlock(nodeCount, forMs);
    if (found !== null) return found;
    if (performance.now() > endMs) {
      throw new StartError(`no free block of ports between ${first} and ${first + count * size}`);
    }
    await pause(500);
  }
}

/** Long enough to build images, and for a cluster in containers to be stopped and started again. */
export const buildReservationMs = 900_000;

/** Kernels hand out higher ports. */
const [first, count, size] = [16_000, 16, 1_000];

async function findFreeBlock(nodeCount: number, forMs: number): Promise<number | null> {
  const begin = Math.floor(Math.random() * count);
  for (let nth = 0; nth < count; nth += 1) {
    const basePort = first + ((begin + nth) % count) * size;
    // No node uses this port. It keeps others who look for a block at the same time from taking this one.
    const reserved = await listenOn(basePort + size - 1);
    if (reserved === null) continue;
    if ((await findTaken(portsInUse(getPorts(basePort, firstNumbers(nodeCount))))).length === 0) {
      reserved.unref();
      setTimeout(() => reserved.close(), forMs).unref();
      return basePort;
    }
    reserved.close();
  }
  return null;
}

export type Port = { readonly port: number; readonly use: string };

export function portsInUse({ chain, pccs, nodes }: Ports): readonly Port[] {
  const foundation = [
    { port: chain, use: "chain" },
    { port: pccs, use: "PCCS" },
  ];
  return [...nodes.flatMap(listNodePorts), ...foundation];
}

export function listNodePorts({ number, http, peer }: NodePorts): readonly Port[] {
  return [
    { port: http, use: `node${number}, HTTP` },
    { port: peer, use: `node${number}, peers` },
  ];
}

async function findTaken(ports: readonly Port[]): Promise<readonly Port[]> {
  const free = await Promise.all(ports.map(({ port }) => isFree(port)));
  return ports.filter((_, position) => free[position] !== true);
}

async function isFree(port: number): Promise<boolean> {
  const server = await listenOn(port);
  if (server === null) return false;
  await new Promise((resolve) => server.close(resolve));
  return true;
}

/** null: another program listens there. */
function listenOn(port: number): Promise<Server | null> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "EADDRINUSE" || error.code === "EACCES") resolve(null);
      else reject(error);
    });
    server.listen({ port, host, exclusive: true }, () => resolve(server));
  });
}
