/** Endpoints that lie about the cluster, or show an old state of it. Everything else they say is true. */
import { type CallResult, falsifyResult } from "../../scripts/local/network/lies.ts";
import type { Tamper } from "./rpcProxy.ts";

export type ClusterSaid = CallResult<"cluster">;

/** Changes what `cluster()` returns. Nodes see it from the next block on, because they read each block once. */
export function forging(change: (said: ClusterSaid) => ClusterSaid): Tamper {
  const lie = falsifyResult("cluster", change);
  return async (call, answer) => lie(call, await answer());
}

/** Keeps reporting this endpoint's current newest block as the newest. */
export async function freezing(url: string): Promise<Tamper> {
  const method = "eth_getBlockByNumber";
  const body = JSON.stringify({ jsonrpc: "2.0", id: 1, method, params: ["latest", false] });
  const headers = { "content-type": "application/json" };
  const newest = await (await fetch(url, { method: "POST", headers, body })).text();
  return async (call, answer) =>
    call.method === method && call.params[0] === "latest" ? newest : await answer();
}
