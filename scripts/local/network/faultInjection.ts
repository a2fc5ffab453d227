/**
 * Fault injection for `dstack-cluster start --faults`: proxies for the nodes' links and RPC endpoints, and a preload
 * for their clocks.
 */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { listRpcUrls, nodeName } from "../../clusterAccess/addresses.ts";
import type { Layout } from "../../clusterAccess/layout.ts";
import { getNodePorts, host } from "../../clusterAccess/ports.ts";
import { type ClusterRecord, readRecord } from "../../clusterAccess/record.ts";
import type { Command } from "../../lib/child.ts";
import { signedDuration } from "../../lib/duration.ts";
import { ChangeError, describeError, StartError } from "../../lib/failure.ts";
import type { AdaptNode } from "../context.ts";
import { cloneName } from "../control/faults.ts";
import type { FaultInjection } from "../control/injectors.ts";
import type { EnvironmentFaultRequest } from "../control/messages.ts";
import { type Clocks, createClocks } from "./clocks.ts";
import { type Endpoints, openEndpoints, rpcDescriptions } from "./endpoints.ts";
import { clonePeerPort, type Links, openLinks } from "./links.ts";
import { canFindSocketOwners } from "./socketOwner.ts";

export type FaultInjectionHandle = {
  readonly adaptNode: AdaptNode;
  readonly faultInjection: FaultInjection;
  readonly onDelivery: Links["onDelivery"];
  /** Call this once the cluster is stopped. */
  close(): Promise<void>;
};

/** The offset of a clone's HTTP port. It puts the port above all other ports of the cluster. */
const cloneHttpOffset = 500;

/**
 * @param logError called if a proxy cannot listen
 * @throws StartError if this operating system cannot show which node opened a connection
 */
export async function openFaultInjection(
  layout: Layout,
  logError: (line: string) => void,
): Promise<FaultInjectionHandle> {
  if (!canFindSocketOwners)
    throw new StartError(
      "fault injection needs Linux, because it reads from /proc which member opened a connection",
    );
  const getRecord = () => requireRecord(layout);
  const links = await openLinks(getRecord, (number, error) =>
    logError(`could not start the proxy for ${nodeName(number)}: ${describeError(error)}`),
  );
  const endpoints = await openEndpoints(() => listRpcUrls(getRecord(), "members"));
  const clocks = createClocks(layout.faultsDir);
  const commands = new Map<number, Command>();
  const injectors = [links, endpoints, clocks];
  return {
    adaptNode(number, command) {
      const adapted = injectors.reduce(
        (adaptedCommand, injector) => injector.adapt(number, adaptedCommand),
        command,
      );
      commands.set(number, adapted);
      return adapted;
    },
    faultInjection: {
      applyFault: (request) => applyFault(request, { links, endpoints, clocks }),
      async clearFaults() {
        for (const injector of injectors) await injector.heal();
      },
      listLabels: (number) => injectors.flatMap((injector) => injector.listLabels(number)),
      clone: (number) =>
        buildCloneCommand(number, { layout, commands, basePort: getRecord().basePort }),
    },
    onDelivery: links.onDelivery,
    async close() {
      await Promise.all([links.close(), endpoints.close()]);
      // Remove the folder only if this process started a node, because it may otherwise belong to another running
      // cluster.
      if (commands.size > 0) await rm(layout.faultsDir, { recursive: true, force: true });
    },
  };
}

type Injectors = {
  readonly links: Pick<Links, "change" | "reset">;
  readonly endpoints: Pick<Endpoints, "set">;
  readonly clocks: Pick<Clocks, "set">;
};

/** @returns a description of what was done */
export async function applyFault(
  request: EnvironmentFaultRequest,
  { links, endpoints, clocks }: Injectors,
): Promise<string> {
  const names = request.numbers.map(nodeName).join(", ");
  switch (request.kind) {
    case "partition": {
      const otherSide = request.from?.map(nodeName).join(", ") ?? "the others";
      links.change((faults) => faults.partition(request));
      return request.oneWay
        ? `nothing from ${names} reaches ${otherSide}`
        : `${names} cut off from ${otherSide}`;
    }
    case "slow": {
      const { numbers, delayMs, jitterMs = 0, bytesPerSecond = null } = request;
      links.change((faults) => faults.slow(numbers, { delayMs, jitterMs, bytesPerSecond }));
      return `links of ${names}: ${request.delayMs} ms slower`;
    }
    case "lossy":
      links.change((faults) => faults.lossy(request.numbers, request.lossPercent / 100));
      return `links of ${names}: ${request.lossPercent} % lost`;
    case "reset":
      links.reset(request.numbers);
      return `connections of ${names} reset`;
    case "rpc":
      for (const number of request.numbers) endpoints.set(number, request.behaviour, request.nth);
      return `RPC endpoint of ${names} ${rpcDescriptions[request.behaviour]}`;
    case "clock":
      for (const number of request.numbers) await clocks.set(number, request.offMs);
      return `clock of ${names} ${request.offMs === 0 ? "restored" : signedDuration(request.offMs)}`;
    default:
      return request satisfies never;
  }
}

/** The folder with the copy of the disk on which a clone runs. */
export function cloneDisk(layout: Layout, number: number): string {
  return join(layout.faultsDir, cloneName(number));
}

/** The clone's own URL. The member's advertised URL reaches the original. */
export function cloneUrl({ basePort, tls }: ClusterRecord, number: number): string {
  return `${tls ? "https" : "http"}://${host}:${cloneHttpPort(basePort, number)}`;
}

function cloneHttpPort(basePort: number, number: number): number {
  return getNodePorts(basePort, number).http + cloneHttpOffset;
}

type CloneOptions = {
  readonly layout: Layout;
  /** The command with which each node was last started. */
  readonly commands: ReadonlyMap<number, Command>;
  readonly basePort: number;
};

function buildCloneCommand(number: number, { layout, commands, basePort }: CloneOptions): Command {
  const dataDir = cloneDisk(layout, number);
  const original = commands.get(number);
  if (original === undefined || !existsSync(dataDir)) {
    throw new ChangeError(`no copy of ${nodeName(number)}'s disk exists in ${dataDir}`);
  }
  // The clone advertises the endpoints of the original, but listens on other ports.
  const env = {
    ...original.env,
    HTTP_PORT: String(cloneHttpPort(basePort, number)),
    PEER_PORT: String(clonePeerPort(basePort, number)),
    DATA_DIR: dataDir,
  };
  return { ...original, env, logFile: layout.log(cloneName(number)) };
}

function requireRecord(layout: Layout): ClusterRecord {
  const record = readRecord(layout.record);
  if (record === null) throw new StartError(`there is no record in ${layout.dataDir}`);
  return record;
}
