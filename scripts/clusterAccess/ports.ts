/** The ports of a local cluster, and whether they are free. All of them are on the loopback interface. */

import { connect, createServer, type NetConnectOpts, type Server } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { StartError } from "../lib/failure.ts";

export type NodePorts = {
  /** node1 has number 1. */
  readonly number: number;
  readonly http: number;
  readonly peer: number;
  /** For PUBLIC_ROUTES and SITES. */
  readonly public: number;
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
/** The ports below this offset belong to proxies, clones and sidecars. */
export const publicOffset = 800;
/** Above the public ports. */
const pageOffset = 900;
/** A node number is never reused, and each number has its own ports. */
export const nodeNumberMax = peerOffset - 1;
/** How long a block of ports stays reserved: long enough for a cluster to start listening on them. */
const defaultReservationMs = 60_000;
/** With the default base port 8081, this gives 8545, where Ethereum tools expect a development chain. */
const chainOffset = 464;
/** The port after the chain's port: 8546 by default. */
const pccsOffset = chainOffset + 1;
/** The RPC providers of the production shape listen on the ports after that. */
export const providerCount = 3;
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

export function getPagePort(basePort: number): number {
  return Math.min(basePort + pageOffset, 65_535);
}

export function getProviderPorts(basePort: number): readonly number[] {
  return Array.from({ length: providerCount }, (_, index) => getPccsPort(basePort) + 1 + index);
}

/** The port of a sidecar that runs as one of the cluster's processes. @param number from 1 */
export function getSidecarPort(basePort: number, number: number): number {
  return getPccsPort(basePort) + providerCount + number;
}

export function getNodePorts(basePort: number, number: number): NodePorts {
  const http = basePort + number - 1;
  return { number, http, peer: http + peerOffset, public: http + publicOffset };
}

/** The numbers of a new cluster's nodes. */
export function getInitialNodeNumbers(count: number): readonly number[] {
  return Array.from({ length: count }, (_, position) => position + 1);
}

/**
 * @param remedy advice for the user if a port is in use
 * @throws StartError naming every port that something else listens on
 */
export async function requireFreePorts(ports: readonly Port[], remedy: string): Promise<void> {
  const taken = await findBusyPorts(ports);
  if (taken.length === 0) return;
  const list = taken.map(({ port, purpose }) => `${port} (${purpose})`).join(", ");
  const subject = taken.length === 1 ? "port is" : "ports are";
  throw new StartError(`${subject} in use: ${list}; ${remedy}`);
}

/**
 * Checks the port by connecting to it. A sidecar opens its port once it serves, and programs wait for that. They could
 * take the brief listener of `requireFreePorts` for the sidecar.
 *
 * @throws StartError if something listens on the port
 */
export async function requireFreeSidecarPort(port: number): Promise<void> {
  if (await acceptsConnections({ host, port }))
    throw new StartError(`port is in use: ${port} (the sidecar); choose another with --port`);
}

export function acceptsConnections(address: NetConnectOpts): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(address);
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", () => resolve(false));
  });
}

/**
 * Finds a base port whose block of ports is free, and reserves the block for a minute. If other processes have reserved
 * all blocks, it waits until a block is released.
 *
 * @param reservationMs how long to reserve the block; pass more if images are built first. A reservation also ends when
 * the process exits.
 * @throws StartError if no block becomes free
 */
export async function findBasePort(
  nodeCount: number,
  reservationMs = defaultReservationMs,
): Promise<number> {
  const endMs = performance.now() + 2 * defaultReservationMs;
  for (;;) {
    const basePort = await findFreeBlock(nodeCount, reservationMs);
    if (basePort !== null) return basePort;
    if (performance.now() > endMs) {
      throw new StartError(
        `no free block of ports between ${firstBlockPort} and ${firstBlockPort + blockCount * blockSize}`,
      );
    }
    await pause(500);
  }
}

/** Long enough to build images, and for a cluster in containers to be stopped and started again. */
export const buildReservationMs = 900_000;

/** The blocks lie below the range from which kernels assign ephemeral ports. */
const [firstBlockPort, blockCount, blockSize] = [16_000, 16, 1_000];
/** No node uses these ports of a block. Other processes that search can see whether one listens on them. */
const reservationOffset = 999;
const markOffset = 998;

/**
 * A cluster may be stopped and started again long after its reservation has ended. So a process also marks its blocks
 * until it exits, and a marked block is taken only if no other is free.
 */
async function findFreeBlock(nodeCount: number, reservationMs: number): Promise<number | null> {
  const firstIndex = Math.floor(Math.random() * blockCount);
  for (const mayBeMarked of [false, true]) {
    for (let attempt = 0; attempt < blockCount; attempt += 1) {
      const basePort = firstBlockPort + ((firstIndex + attempt) % blockCount) * blockSize;
      const reservation = await listenOn(basePort + reservationOffset);
      if (reservation === null) continue;
      const mark = await listenOn(basePort + markOffset);
      const ports = listPorts(getPorts(basePort, getInitialNodeNumbers(nodeCount)));
      if ((mark !== null || mayBeMarked) && (await findBusyPorts(ports)).length === 0) {
        mark?.unref();
        reservation.unref();
        setTimeout(() => reservation.close(), reservationMs).unref();
        return basePort;
      }
      mark?.close();
      reservation.close();
    }
  }
  return null;
}

export type Port = { readonly port: number; readonly purpose: string };

export function listPorts({ chain, pccs, nodes }: Ports): readonly Port[] {
  const sharedPorts = [
    { port: chain, purpose: "chain" },
    { port: pccs, purpose: "PCCS" },
  ];
  return [...nodes.flatMap(listNodePorts), ...sharedPorts];
}

export function listProviderPorts(basePort: number): readonly Port[] {
  return getProviderPorts(basePort).map((port, index) => {
    return { port, purpose: `RPC provider ${index + 1}` };
  });
}

export function listNodePorts({ number, http, peer }: NodePorts): readonly Port[] {
  return [
    { port: http, purpose: `node${number}, HTTP` },
    { port: peer, purpose: `node${number}, peers` },
  ];
}

async function findBusyPorts(ports: readonly Port[]): Promise<readonly Port[]> {
  const free = await Promise.all(ports.map(({ port }) => isFree(port)));
  return ports.filter((_, position) => free[position] !== true);
}

async function isFree(port: number): Promise<boolean> {
  const server = await listenOn(port);
  if (server === null) return false;
  await new Promise((resolve) => server.close(resolve));
  return true;
}

/** @returns null if another program listens on the port */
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
