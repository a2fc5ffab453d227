import { expect, test } from "vitest";
import type { Tamper } from "../../support/rpcProxy.ts";
import {
  freezeLatestBlock,
  handOver,
  isHistoricalCall,
  mine,
  openRecordedChain,
  rejectsHistoricalCalls,
  startTestProxy,
  startWorldInMandate1,
} from "./confirmationHelpers.ts";
import type { World } from "./nodes.ts";

test("an RPC endpoint without historical state does not stop a quorum of the other endpoints from confirming a mandate", async () => {
  const world = await startWorldInMandate1();
  const proxies = await Promise.all([1, 2, 3].map(() => startTestProxy(world)));
  proxies[0]?.tamper(rejectsHistoricalCalls);
  await mine(world, 2);
  const { chain } = await openRecordedChain(world, {
    rpcUrls: proxies.map(({ url }) => url),
    rpcQuorum: 2,
  });
  // A read ends with the first two responses, and one of them may come from the endpoint without old state.
  await expect.poll(async () => (await chain.read()).view.confirmed).toBe(true);
});

/** Responds to calls for an older block with the state of the newest block. */
const returnsNewestState =
  (world: World): Tamper =>
  async (call, forward) =>
    isHistoricalCall(call)
      ? JSON.stringify({ result: await world.anvil.rpc("eth_call", [call.params[0], "latest"]) })
      : await forward();

const inflatesBlockNumber = (): Tamper => async (call, forward) => {
  if (call.method !== "eth_getBlockByNumber") return await forward();
  const { result } = JSON.parse(await forward()) as { result: { number: string } };
  return JSON.stringify({
    result: { ...result, number: `0x${(Number(result.number) + 2).toString(16)}` },
  });
};

test.each([
  ["returns the latest state instead of historical state", returnsNewestState],
  ["reports too high a number for its latest block", inflatesBlockNumber],
])("with an RPC quorum of two, no mandate is confirmed when one endpoint %s", async (_, tamper) => {
  const world = await startWorldInMandate1();
  const proxies = await Promise.all([1, 2].map(() => startTestProxy(world)));
  const { chain, lines, counts } = await openRecordedChain(world, {
    rpcUrls: proxies.map(({ url }) => url),
    rpcQuorum: 2,
  });
  proxies[0]?.tamper(tamper(world));
  await mine(world);
  expect((await chain.read()).view).toMatchObject({ mandate: 1, confirmed: false });
  expect(counts.of("chain_disagreements_total")).toBe(0);
  expect(lines).toEqual([]);
});

test("RPC endpoints that are one block apart do not count as disagreeing, and a mandate is confirmed once both report it as confirmed", async () => {
  const world = await startWorldInMandate1();
  const proxies = await Promise.all([1, 2].map(() => startTestProxy(world)));
  await mine(world);
  proxies[0]?.tamper(await freezeLatestBlock(world));
  await mine(world);
  const { chain, lines, counts } = await openRecordedChain(world, {
    rpcUrls: proxies.map(({ url }) => url),
    rpcQuorum: 2,
  });
  for (const _ of [1, 2, 3]) {
    expect((await chain.read()).view).toMatchObject({ mandate: 1, confirmed: false });
  }
  proxies[0]?.tamper((_, forward) => forward());
  expect((await chain.read()).view).toMatchObject({ mandate: 1, confirmed: true });
  expect(counts.of("chain_disagreements_total")).toBe(0);
  expect(lines).toEqual([]);
});

test("an RPC endpoint that still shows the previous mandate does not count towards confirming the next mandate", async () => {
  const world = await startWorldInMandate1();
  const proxies = await Promise.all([1, 2, 3].map(() => startTestProxy(world)));
  await mine(world, 2);
  proxies[0]?.tamper(await freezeLatestBlock(world)); // mandate 1, confirmed
  await handOver(world);
  await mine(world);
  proxies[1]?.tamper(await freezeLatestBlock(world)); // mandate 2, one block before it is confirmed
  await mine(world);
  const { chain, counts } = await openRecordedChain(world, {
    rpcUrls: proxies.map(({ url }) => url),
    rpcQuorum: 2,
  });
  const disagreements = () => counts.of("chain_disagreements_total");
  await chain.read();
  await expect.poll(disagreements, { interval: 10 }).toBe(1);
  expect((await chain.read()).view).toMatchObject({ mandate: 2, confirmed: false });
});

test("a grant of the role private counts as recorded only with its confirmations, and is recorded again after a reorganisation", async () => {
  const world = await startWorldInMandate1();
  await mine(world, 3);
  const { chain } = await openRecordedChain(world);
  const publish = () => chain.publishGrant(`${"a1".repeat(20)}/${"c2".repeat(32)}`);
  await expect(publish()).rejects.toThrow("with CONFIRMATIONS blocks yet");
  await world.anvil.rpc("anvil_reorg", [1, []]);
  await expect(publish()).rejects.toThrow("with CONFIRMATIONS blocks yet");
  await mine(world);
  await expect(publish()).rejects.toThrow("with CONFIRMATIONS blocks yet");
  await mine(world);
  await publish();
  expect(chain.funds.recentTransactions()).toHaveLength(2);
});
