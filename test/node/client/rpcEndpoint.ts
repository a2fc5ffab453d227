/** An RPC endpoint that serves what a page reads. The contract's own ABI encodes the members. */
import { json } from "node:stream/consumers";
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { serveHttp } from "../../support/servers.ts";

export type Listed = {
  readonly wallet: string;
  readonly endpoint: string;
  readonly revoked?: boolean;
  readonly departing?: boolean;
};

export const contract = `0x${"c0".repeat(20)}`;
const clusterFunction = AbiFunction.fromAbi(membershipAbi, "cluster");

/** Change the fields of the result to change what it serves. */
export async function startRpcEndpoint(members: readonly Listed[]) {
  const state = {
    members,
    chainId: 1,
    mandate: 1n,
    blockMs: () => Date.now(),
    fault: null as "fails" | "hangs" | null,
    requestCount: 0,
  };

  function respond(method: string, [call]: readonly { to?: string; data?: string }[]): unknown {
    if (method === "eth_chainId") return `0x${state.chainId.toString(16)}`;
    if (method === "eth_getBlockByNumber")
      return { timestamp: `0x${Math.floor(state.blockMs() / 1_000).toString(16)}` };
    const isView = call?.to === contract && call.data === AbiFunction.getSelector(clusterFunction);
    return isView ? encodeCluster(state.mandate, state.members) : "0x";
  }

  const url = await serveHttp(async (request, response) => {
    response.setHeader("access-control-allow-origin", "*");
    response.setHeader("access-control-allow-headers", "*");
    if (request.method === "OPTIONS") return void response.end();
    const { method, params } = Object(await json(request));
    state.requestCount += 1;
    if (state.fault === "fails") response.writeHead(503).end();
    if (state.fault === null) response.end(JSON.stringify({ result: respond(method, params) }));
  });
  return Object.assign(state, { url });
}

function encodeCluster(mandate: bigint, listed: readonly Listed[]): string {
  const members = listed.map(({ wallet, endpoint, revoked = false, departing = false }, slot) => ({
    slot,
    tokenId: BigInt(slot),
    wallet: wallet as `0x${string}`,
    instanceId: `0x${"00".repeat(20)}` as const,
    bootKey: `0x${"00".repeat(32)}` as const,
    quoteHash: `0x${"00".repeat(32)}` as const,
    revoked,
    departing,
    endpoint,
    peerEndpoint: "",
  }));
  const view = { mandate, leader: 0, coldMandate: 0n, genesisSize: 3, beginnings: [], members };
  return AbiFunction.encodeResult(clusterFunction, view);
}
