/** A proxy in front of each RPC endpoint, which can change the responses that one node gets. */

import { host, providerCount } from "../../clusterAccess/ports.ts";
import type { Command } from "../../lib/child.ts";
import type { FaultLabel, RpcBehaviour } from "../control/messages.ts";
import { createLie } from "./lies.ts";
import { lateLogs, overDailyLimit, stillIndexing } from "./providers.ts";
import { type RpcMode, startRpcProxy } from "./rpcProxy.ts";

export type Endpoints = {
  /** The value of `RPC_URLS` for that node. */
  nodeUrl(number: number): string;
  adapt(number: number, command: Command): Command;
  /** @param nth the index of the member that a false response is about, modulo the number of members */
  set(number: number, behaviour: RpcBehaviour, nth?: number): void;
  heal(): void;
  listLabels(number: number): readonly FaultLabel[];
  close(): Promise<void>;
};

const slowMs = 1_500;
const lateSeconds = 16;

export const rpcDescriptions: Readonly<Record<RpcBehaviour, string>> = {
  true: "is healthy",
  away: "is unreachable",
  hangs: "accepts calls but never responds",
  slow: `takes ${slowMs} ms for each response`,
  "over-limit": "refuses all calls, as if over its daily limit",
  indexing: "refuses receipt requests, as if it were still indexing",
  "late-logs": `returns logs ${lateSeconds} s late`,
  "lies-mandate": "lies about the mandate",
  "lies-leader": "lies about the leader",
  "lies-successor": "lies about the leader",
  "lies-roster": "lies about the roster",
};

/**
 * @param upstreams returns the endpoints' own URLs, which are known once the first node starts
 * @param proxyHost the host name by which nodes reach the proxy
 */
export async function openEndpoints(
  upstreams: () => readonly string[],
  proxyHost = host,
): Promise<Endpoints> {
  const behaviours = new Map<number, RpcBehaviour>();
  // Nodes tell endpoints apart by their ports, so each needs a proxy of its own.
  const proxies = await Promise.all(
    Array.from({ length: providerCount }, (_, index) =>
      startRpcProxy({
        host: proxyHost,
        get upstream() {
          return upstreams()[index] ?? "";
        },
      }),
    ),
  );

  function nodeUrl(number: number): string {
    const used = proxies.slice(0, upstreams().length);
    return used.map((proxy) => proxy.nodeUrl(number)).join(",");
  }

  function set(number: number, behaviour: RpcBehaviour, nth = number): void {
    behaviours.set(number, behaviour);
    // The proxies share the mode, so that all of them tell the same lie.
    const mode = toRpcMode(behaviour, nth);
    for (const proxy of proxies) proxy.set(number, mode);
  }

  return {
    nodeUrl,
    adapt: (number, command) => ({
      ...command,
      env: { ...command.env, RPC_URLS: nodeUrl(number) },
    }),
    set,
    heal() {
      for (const number of behaviours.keys()) set(number, "true");
    },
    listLabels: (number) => listRpcLabels(behaviours.get(number) ?? "true"),
    async close() {
      await Promise.all(proxies.map((proxy) => proxy.close()));
    },
  };
}

export function listRpcLabels(behaviour: RpcBehaviour): readonly FaultLabel[] {
  if (behaviour === "true") return [];
  const hampers = behaviour !== "slow" && behaviour !== "late-logs";
  return [{ text: `RPC ${rpcDescriptions[behaviour]}`, hampers }];
}

export function toRpcMode(behaviour: RpcBehaviour, nth: number): RpcMode {
  switch (behaviour) {
    case "true":
    case "away":
    case "hangs":
      return { kind: behaviour };
    case "slow":
      return { kind: "slow", ms: slowMs };
    case "over-limit":
      return { kind: "provider", tamper: overDailyLimit };
    case "indexing":
      return { kind: "provider", tamper: stillIndexing };
    case "late-logs":
      return { kind: "provider", tamper: lateLogs(lateSeconds) };
    case "lies-mandate":
      return { kind: "lies", lie: createLie("mandate", nth) };
    case "lies-leader":
      return { kind: "lies", lie: createLie("leader", nth) };
    case "lies-successor":
      return { kind: "lies", lie: createLie("successor", nth) };
    case "lies-roster":
      return { kind: "lies", lie: createLie("roster", nth) };
    default:
      return behaviour satisfies never;
  }
}
