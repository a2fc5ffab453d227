/** What happens to transactions that endpoints lose, and the most that a wallet spends on them. */
import { keccak256, parseTransaction } from "viem";
import { afterEach, expect, test } from "vitest";
import type { ChainOptions } from "../../../../node/src/chain/chain.ts";
import { createCheckpointSigner } from "../../../../node/src/chain/signed/checkpointTypedData.ts";
import { hash } from "../../../../node/src/consensus/state/ids.ts";
import { ClusterError } from "../../../../node/src/errors.ts";
import { patience } from "../../../support/patience.ts";
import { recordingLog } from "../../../support/recorders.ts";
import { type RpcProxy, startRpcProxy, type Tamper } from "../../../support/rpcProxy.ts";
import { estimateWithEip8037 } from "../../../support/stateCosts.ts";
import { startWorld, testBootKey, type World } from "../nodes.ts";

const stops: (() => Promise<unknown>)[] = [];

afterEach(async () => {
  for (const stop of stops.splice(0).reverse()) await stop();
});

/** One member, which reports that it has restarted: the contract accepts this call again and again. */
async function startSingleNodeWorld(): Promise<World & { readonly proxy: RpcProxy }> {
  const world = await startWorld({ nodes: 1, genesisSize: 1 });
  stops.push(() => world.stop());
  await world.register(0);
  const proxy = await startRpcProxy(world.anvil.url);
  stops.push(() => proxy.stop());
  return { ...world, proxy };
}

async function openMember(
  world: World & { readonly proxy: RpcProxy },
  changes: Partial<ChainOptions> = {},
) {
  const chain = await world.chain(0, { rpcUrls: [world.proxy.url], ...changes });
  const announce = (at: number) =>
    chain.announceBoot(testBootKey(0), `0x${at.toString(16).padStart(64, "0")}`);
  return { chain, announce };
}

const toOutcomeCode = (sent: Promise<void>) =>
  sent.then(
    () => "mined",
    (error: unknown) => (error instanceof ClusterError ? error.fault.code : error),
  );

const dropsTransactions: Tamper = async ({ method, params }, forward) =>
  method === "eth_sendRawTransaction"
    ? JSON.stringify({ jsonrpc: "2.0", id: 1, result: keccak256(params[0] as `0x${string}`) })
    : await forward();

const countSentTransactions = ({ calls }: RpcProxy) =>
  calls.filter(({ method }) => method === "eth_sendRawTransaction").length;

test("the gas reserve is five times as large on a chain with EIP-8037", async () => {
  const world = await startSingleNodeWorld();
  world.proxy.tamper(async ({ method, params }, forward) => {
    if (method !== "eth_estimateGas") return await forward();
    const result = estimateWithEip8037(method, params) ?? `0x${(100_000).toString(16)}`;
    return JSON.stringify({ jsonrpc: "2.0", id: 1, result });
  });
  const { chain, announce } = await openMember(world);
  await chain.read();
  await expect.poll(chain.funds.balance, patience).not.toBeNull();
  await announce(1);
  const sent = world.proxy.calls.find(({ method }) => method === "eth_sendRawTransaction");
  expect(parseTransaction(sent?.params[0] as `0x${string}`).gas).toBe(120_000n + 500_000n);
});

test("transactions that an endpoint accepted and lost are sent again, and fill the nonce gap", async () => {
  const world = await startSingleNodeWorld();
  const { announce } = await openMember(world);
  world.proxy.tamper(dropsTransactions);
  const first = announce(1);
  await expect.poll(() => countSentTransactions(world.proxy), patience).toBe(1);
  world.proxy.tamper((_, forward) => forward());
  await Promise.all([first, announce(2)]);
});

test("the next transaction fills the gap that a reorganisation has left before a pending one", async () => {
  const world = await startSingleNodeWorld();
  const { announce } = await openMember(world);
  await announce(1);
  world.proxy.tamper(dropsTransactions);
  const second = announce(2);
  await expect.poll(() => countSentTransactions(world.proxy), patience).toBeGreaterThan(1);
  await world.anvil.rpc("anvil_reorg", [1, []]);
  world.proxy.tamper((_, forward) => forward());
  expect(await Promise.all([second, announce(3)].map(toOutcomeCode))).toEqual(["mined", "mined"]);
});

test("an overdue transaction is replaced, with a bounded fee", async () => {
  const world = await startSingleNodeWorld();
  const { announce } = await openMember(world, { minedTimeoutMs: 1 });
  await world.anvil.rpc("evm_setAutomine", [false]);
  for (let at = 0; at < 12; at += 1) await toOutcomeCode(announce(at));
  type Pool = {
    readonly pending: Record<string, Record<string, { readonly maxFeePerGas: string }>>;
  };
  const { pending } = await world.anvil.rpc<Pool>("txpool_content");
  const bids = Object.values(pending).flatMap((one) => Object.values(one));
  const { baseFeePerGas } = await world.anvil.rpc<{ readonly baseFeePerGas: string }>(
    "eth_getBlockByNumber",
    ["latest", false],
  );
  const market =
    2 * Number(baseFeePerGas) + Number(await world.anvil.rpc("eth_maxPriorityFeePerGas"));
  expect(bids.length).toBeLessThanOrEqual(8);
  for (const { maxFeePerGas } of bids) expect(Number(maxFeePerGas)).toBeLessThanOrEqual(5 * market);
});

test("a ninth transaction fails with chain.congested while eight are unmined", async () => {
  const world = await startSingleNodeWorld();
  const { chain, announce } = await openMember(world);
  await world.anvil.rpc("evm_setAutomine", [false]);
  const waiting = [1, 2, 3, 4, 5, 6, 7, 8].map(announce);
  expect(await toOutcomeCode(announce(9))).toBe("chain.congested");
  expect(chain.funds.problem()).toMatch(/^8 transactions of this wallet are pending/);
  await world.anvil.rpc("evm_setAutomine", [true]);
  await world.anvil.rpc("evm_mine");
  await Promise.all(waiting);
  await announce(10);
  expect(chain.funds.problem()).toBeNull();
});

test("no transaction may cost more than the fee cap, and higher prices are reported", async () => {
  const world = await startSingleNodeWorld();
  const { log, lines } = recordingLog();
  const { chain, announce } = await openMember(world, { transactionCostMax: 10n ** 12n, log });
  expect(await toOutcomeCode(announce(1))).toBe("chain.refused");
  const ceiling =
    /announceBoot may cost \d+ gwei at current prices, but TRANSACTION_GWEI_MAX is 1000 gwei/;
  expect(chain.funds.problem()).toMatch(ceiling);
  expect(lines.map(({ sentence }) => sentence).join()).toMatch(ceiling);
});

test("a low balance is reported while the wallet can still pay for some leader changes", async () => {
  const world = await startSingleNodeWorld();
  const wallet = world.enclaves[0]?.wallet.address;
  const { log, lines } = recordingLog();
  const setBalance = (wei: bigint) =>
    world.anvil.rpc("anvil_setBalance", [wallet, `0x${wei.toString(16)}`]);

  await setBalance(2n * 10n ** 15n);
  const { chain, announce } = await openMember(world, { log });
  await chain.read();
  await expect.poll(chain.funds.balance, patience).toBe(0.002);
  expect(chain.funds.problem()).toMatch(
    /^the wallet 0x\w+ can pay for [1-9] more changes of leader/,
  );
  expect(lines.filter(({ sentence }) => sentence.includes("can pay for"))).toHaveLength(1);

  await setBalance(0n);
  expect(await toOutcomeCode(announce(1))).toBe("chain.refused");
  expect(chain.funds.problem()).toMatch(
    /accepts the transaction announceBoot: .*insufficient funds/i,
  );

  await setBalance(10n ** 18n);
  await announce(2);
  const problem = async () => {
    await chain.read();
    return chain.funds.problem();
  };
  await expect.poll(problem, patience).toBeNull();
});

async function openAnchoringMember(changes: Partial<ChainOptions> = {}) {
  const world = await startSingleNodeWorld();
  const { chain, announce } = await openMember(world, changes);
  const { wallet } = world.enclaves[0] ?? expect.unreachable();
  const [beginning = expect.unreachable()] = (await (await world.chain(0)).read()).view.beginnings;
  async function anchor(index: number) {
    const root = hash("ab".repeat(32));
    const checkpoint = { beginning, index, logRoot: root, stateHash: root };
    const signature = await createCheckpointSigner(chain, wallet)(checkpoint);
    return await toOutcomeCode(chain.anchor({ checkpoint, signatures: [{ slot: 0, signature }] }));
  }
  return { ...world, chain, wallet, announce, anchor };
}

test("anchors that offer too little neither fill the queue nor hold back another transaction", async () => {
  const { anvil, announce, anchor } = await openAnchoringMember();
  await anvil.rpc("evm_setAutomine", [false]);
  const stuck = [anchor(1), anchor(2)];
  expect(await anchor(3)).toBe("chain.congested");
  await anvil.rpc("anvil_setNextBlockBaseFeePerGas", [`0x${(100e9).toString(16)}`]);
  await anvil.rpc("evm_mine");
  let outcomes: readonly unknown[] = [];
  void Promise.all([...stuck, toOutcomeCode(announce(1))]).then((all) => {
    outcomes = all;
  });
  await expect
    .poll(async () => {
      await anvil.rpc("anvil_setNextBlockBaseFeePerGas", [`0x${(100e9).toString(16)}`]);
      await anvil.rpc("evm_mine");
      return outcomes;
    }, patience)
    .toEqual(["mined", "mined", "mined"]);
});

test("anchors resume after an outage that has lost them at their highest fees", async () => {
  const { chain, proxy, anchor } = await openAnchoringMember({ minedTimeoutMs: 1 });
  proxy.tamper(dropsTransactions);
  await expect.poll(() => anchor(1), patience).toBe("chain.congested");
  proxy.tamper((_, forward) => forward());
  await expect
    .poll(async () => {
      await anchor(2);
      return (await chain.read()).view.anchor?.index;
    }, patience)
    .toBe(2);
});

test("a wallet's last gas pays for other transactions, but not for anchors", async () => {
  const { anvil, chain, wallet, announce, anchor } = await openAnchoringMember();
  await anvil.rpc("anvil_setBalance", [wallet.address, `0x${(7e14).toString(16)}`]);
  await chain.read();
  await expect.poll(chain.funds.balance, patience).not.toBeNull();
  expect(await anchor(1)).toBe("chain.refused");
  expect(chain.funds.problem()).toContain("reserve for elections");
  await announce(1);
});

test.for([
  [undefined, true],
  ["d88a4d09", false],
] as const)(
  "a contract of the release %s lets only one log anchor: %s",
  async ([release, expected]) => {
    const world = await startWorld({ nodes: 1, genesisSize: 1, release });
    stops.push(() => world.stop());
    expect(await (await world.chain(0)).anchorsOneLog()).toBe(expected);
  },
);
