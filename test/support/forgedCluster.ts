/** Endpoints that falsify the cluster's state, or show an old one. All their other responses are honest. */
import { type CallResult, falsifyResult } from "../../scripts/local/network/lies.ts";
import type { Tamper } from "./rpcProxy.ts";

export type ClusterCallResult = CallResult<"cluster">;

/** Changes what `cluster()` returns. Nodes see it from the next block on, because they read each block once. */
export function forgeClusterResult(
  change: (result: ClusterCallResult) => ClusterCallResult,
): Tamper {
  const lie = falsifyResult("cluster", change);
  return async (call, forward) => lie(call, await forward());
}

/** Keeps reporting this endpoint's current newest block as the newest. */
export async function freezeHead(url: string): Promise<Tamper> {
  const method = "eth_getBlockByNumber";
  const body = JSON.stringify({ jsonrpc: "2.0", id: 1, method, params: ["latest", false] });
  const headers = { "content-type": "application/json" };
  const newest = await (await fetch(url, { method: "POST", headers, body })).text();
  return async (call, forward) =>
    call.method === method && call.params[0] === "latest" ? newest : await forward();
}
