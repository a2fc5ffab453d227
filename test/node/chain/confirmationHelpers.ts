/** Helpers for the confirmation tests: chains whose current mandate is only a few blocks old. */
import { onTestFinished } from "vitest";
import type { ChainOptions, ClusterChain } from "../../../node/src/chain/chain.ts";
import { patienceMs } from "../../support/patience.ts";
import { recordingCount, recordingLog } from "../../support/recorders.ts";
import { type RpcCall, type RpcProxy, startRpcProxy, type Tamper } from "../../support/rpcProxy.ts";
import { startWorld, type World } from "./nodes.ts";

/** The world is stopped after the test. */
export async function startTestWorld(...options: Parameters<typeof startWorld>): Promise<World> {
  const world = await startWorld(...options);
  onTestFinished(() => world.stop());
  return world;
}

/** Starts a chain on which mandate 1 started in the newest block. */
export async function startWorldInMandate1(): Promise<World> {
  const world = await startTestWorld({ nodes: 2, genesisSize: 2 });
  await world.register(0);
  await world.register(1);
  return world;
}

export async function startTestProxy(world: World): Promise<RpcProxy> {
  const proxy = await startRpcProxy(world.anvil.url);
  onTestFinished(() => proxy.stop());
  return proxy;
}

export async function openRecordedChain(world: World, changes: Partial<ChainOptions> = {}) {
  const { log, lines } = recordingLog();
  const counts = recordingCount();
  const options = {
    confirmations: 3,
    log,
    count: counts.count,
    callTimeoutMs: patienceMs,
    ...changes,
  };
  return { chain: await world.chain(0, options), lines, counts };
}

export const mine = (world: World, blocks = 1) =>
  world.anvil.rpc("anvil_mine", [`0x${blocks.toString(16)}`]);

export async function readConfirmation(chain: ClusterChain) {
  const { view, block } = await chain.read();
  return { mandate: view.mandate, confirmed: view.confirmed, number: Number(block.number) };
}

export async function handOver(world: World): Promise<void> {
  const { view, members } = await (await world.chain(0)).read();
  const leaderNode = world.enclaves.findIndex(({ wallet }) => wallet.address === view.leader);
  const successorSlot = members.find(({ id }) => id !== view.leader)?.slot ?? -1;
  await (await world.chain(leaderNode)).handOver({ mandate: view.mandate, successorSlot });
}

/** Makes the endpoint keep reporting the current block as the latest. All other calls are forwarded. */
export async function freezeLatestBlock(world: World): Promise<Tamper> {
  const newest = await world.anvil.rpc("eth_getBlockByNumber", ["latest", false]);
  return async ({ method, params }, forward) =>
    method === "eth_getBlockByNumber" && params[0] === "latest"
      ? JSON.stringify({ result: newest })
      : await forward();
}

/** Calls for an older block identify it by number. Calls for the newest block use its hash. */
export const isHistoricalCall = ({ method, params }: RpcCall) =>
  method === "eth_call" && typeof params[1] === "string" && params[1] !== "latest";

export const rejectsHistoricalCalls: Tamper = (call, forward) =>
  isHistoricalCall(call)
    ? Promise.resolve(
        '{"jsonrpc":"2.0","id":1,"error":{"code":-32000,"message":"missing trie node"}}',
      )
    : forward();
