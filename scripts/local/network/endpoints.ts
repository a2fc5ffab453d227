/** Each node's RPC endpoint: a proxy to the chain that can change the responses. */

import { host } from "../../clusterAccess/ports.ts";
import type { Command } from "../../lib/child.ts";
import type { FaultLabel, RpcBehaviour } from "../control/messages.ts";
import { createLie } from "./lies.ts";
import { lateLogs, overDailyLimit, stillIndexing } from "./providers.ts";
import { type RpcMode, startRpcProxy } from "./rpcProxy.ts";

export type Endpoints = {
  /** The RPC URL for that node. */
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
 * @param chainUrl returns the chain's URL, which is known once the first node starts
 * @param proxyHost the host name by which nodes reach the proxy
 */
export async function openEndpoints(chainUrl: () => string, proxyHost = host): Promise<Endpoints> {
  const behaviours = new Map<number, RpcBehaviour>();
  const proxy = await startRpcProxy({
    host: proxyHost,
    get upstream() {
      return chainUrl();
    },
  });

  function set(number: number, behaviour: RpcBehaviour, nth = number): void {
    behaviours.set(number, behaviour);
    proxy.set(number, toRpcMode(behaviour, nth));
  }

  return {
    nodeUrl: proxy.nodeUrl,
    adapt: (number, command) => ({
      ...command,
      env: { ...command.env, RPC_URLS: proxy.nodeUrl(number) },
    }),
    set,
    heal() {
      for (const number of behaviours.keys()) set(number, "true");
    },
    listLabels(number) {
      const behaviour = behaviours.get(number) ?? "true";
      if (behaviour === "true") return [];
      const hampers = behaviour !== "slow" && behaviour !== "late-logs";
      return [{ text: `RPC ${rpcDescriptions[behaviour]}`, hampers }];
    },
    close: () => proxy.close(),
  };
}

function toRpcMode(behaviour: RpcBehaviour, nth: number): RpcMode {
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
