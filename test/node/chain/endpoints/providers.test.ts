/** One of three endpoints refuses for reasons that have nothing to do with the chain. Its members must not notice. */

import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import type { ClusterChain } from "../../../../node/src/chain/chain.ts";
import { verifyContractSignature } from "../../../../node/src/lib/walletSignature.ts";
import { eventsByTopic } from "../../../../node/src/services/events/abi.ts";
import { readSource } from "../../../../node/src/services/events/follow.ts";
import { fetchHeader } from "../../../../node/src/services/events/logs.ts";
import { membershipEvents } from "../../../../node/src/services/events/membership.ts";
import {
  lateLogs,
  overDailyLimit,
  overRateLimit,
  stillIndexing,
} from "../../../../scripts/local/network/providers.ts";
import { type RpcProxy, startRpcProxy, type Tamper } from "../../../support/rpcProxy.ts";
import { lastTransaction, startWorld, testBootKey, type World } from "../nodes.ts";

let world: World;
let proxies: readonly RpcProxy[];
let chain: ClusterChain;

beforeAll(async () => {
  world = await startWorld({ nodes: 1, genesisSize: 1 });
  await world.register(0);
  proxies = await Promise.all([1, 2, 3].map(() => startRpcProxy(world.anvil.url)));
});
afterAll(async () => {
  await Promise.all([...proxies.map((proxy) => proxy.stop()), world.stop()]);
});
beforeEach(async () => {
  for (const proxy of proxies) proxy.tamper((_, forward) => forward());
  const rpcUrls = proxies.map(({ url }) => url);
  chain = await world.chain(0, { rpcUrls, rpcQuorum: 2 });
});

const announce = (at: number) =>
  chain.announceBoot(testBootKey(0), `0x${at.toString(16).padStart(64, "0")}`);
const fetchLogs = () => chain.call("eth_getLogs", [{ fromBlock: "0x0", toBlock: "latest" }]);

test.each<[string, Tamper]>([
  ["over its daily limit", overDailyLimit],
  ["still indexing transactions", stillIndexing],
])("transactions are mined and events are read with one RPC endpoint %s", async (_, tamper) => {
  proxies[0]?.tamper(tamper);
  for (const at of [1, 2, 3, 4]) await announce(at);
  expect(chain.funds.problem()).toBeNull();
  expect(await fetchLogs()).not.toEqual([]);
  expect((await chain.read()).view.mandate).toBe(1);
});

test("a contract wallet's signature is valid if a quorum of endpoints confirms it", async () => {
  const address = `0x${"5a".repeat(20)}`;
  const signed = { address, hash: `0x${"11".repeat(32)}`, signature: "0xABCD" } as const;
  const signatureWith = async (code: string) => {
    await world.anvil.rpc("anvil_setCode", [address, code]);
    return await verifyContractSignature(signed, chain.callContract);
  };
  const result = "0x1626ba7e".padEnd(66, "0");
  proxies[0]?.tamper(async () => JSON.stringify({ jsonrpc: "2.0", id: 1, result }));
  const [agrees, reverts, echoes] = [
    "0x631626ba7e60e01b5f5260205ff3",
    "0x5f5ffd",
    "0x365f5f37365ff3",
  ];
  expect(await signatureWith(agrees)).toBe("0xabcd");
  for (const code of [reverts, echoes, "0x"]) expect(await signatureWith(code)).toBeNull();
});

test("calls wait and retry when all RPC endpoints have reached a per-second rate limit", async () => {
  for (const proxy of proxies) proxy.tamper(overRateLimit(2));
  expect(await fetchLogs()).not.toEqual([]);
  for (const proxy of proxies) proxy.tamper(overRateLimit(2));
  expect((await chain.read()).view.mandate).toBe(1);
  for (const proxy of proxies) proxy.tamper(overRateLimit(2));
  await announce(5);
});

test("events that are briefly missing from a block range are read by block hash", async () => {
  for (const proxy of proxies) proxy.tamper(lateLogs(3_600));
  await announce(6);
  const block = Number((await lastTransaction(world, chain)).blockNumber);
  const head = await fetchHeader(chain.call, block);
  if (head === null) throw new Error(`the chain lacks block ${block}`);
  const range = { fromBlock: `0x${block.toString(16)}`, toBlock: "latest" };
  expect(await chain.call("eth_getLogs", [range])).toEqual([]);
  const seen = await readSource(
    chain.call,
    { head, confirmations: 1 },
    {
      source: "membership",
      address: chain.contract,
      events: eventsByTopic(membershipEvents),
      cursor: { block: block - 1, hash: "", timestamp: 0 },
      version: 1,
      startBlock: 0,
      idleSeconds: 30,
      confirmedBlocks: [],
      reportedBlocks: [],
    },
  );
  expect(seen).toMatchObject({ logReport: { blocks: [{ block }], logs: [{ block }] } });
});
