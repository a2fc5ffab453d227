/** A service's wallet on a real chain, with the real routes and state machine of one leader. */
import { randomBytes } from "node:crypto";
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { readMedian } from "../../../../node/src/chain/endpoints/medianRead.ts";
import {
  createRpcEndpoint,
  type Endpoint,
  hexCount,
  RpcRefusal,
} from "../../../../node/src/chain/endpoints/rpc.ts";
import { unreachable } from "../../../../node/src/chain/errors.ts";
import { createFeeEstimator } from "../../../../node/src/chain/wallet/fees.ts";
import { createSharedWallets } from "../../../../node/src/chain/wallet/sharedWallet.ts";
import { bootKey, mandate, memberId, term } from "../../../../node/src/consensus/state/ids.ts";
import { toRequest } from "../../../../node/src/framework/command.ts";
import { createApp } from "../../../../node/src/http/app.ts";
import { createDuties } from "../../../../node/src/runtime/hosting/duties.ts";
import { createGapFiller } from "../../../../node/src/runtime/hosting/nonceGaps.ts";
import type { SignedTransaction } from "../../../../node/src/runtime/hosting/sharedWallet.ts";
import { NonceGapError } from "../../../../node/src/runtime/hosting/sharedWallet.ts";
import { decodeRequest, type Request } from "../../../../node/src/stateMachine/request.ts";
import { type Bytes, prefixInterval, toBytes } from "../../../../node/src/store/bytes.ts";
import { visitKeys } from "../../../../node/src/store/keyspace.ts";
import { createWallet } from "../../../../node/src/tee/own/wallet.ts";
import { createMetrics } from "../../../../node/src/telemetry/metrics.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { patienceMs } from "../../../support/patience.ts";
import { spender } from "../../../support/services/spender.ts";
import { fixture } from "../../http/fixture.ts";

const tenthOfEther = 10n ** 17n;
const keptPrefix = "service/nonce/spender/kept/";
const boot = { member: memberId(`0x${"1".repeat(40)}`), bootKey: bootKey("1".repeat(64)) };
let anvil: Anvil;
let rpc: Endpoint;

beforeAll(async () => {
  anvil = await startAnvil();
  rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  await anvil.rpc("evm_setAutomine", [false]);
});
beforeEach(() => anvil.rpc("anvil_dropAllTransactions").then(() => undefined));
afterAll(() => anvil.stop());

const mine = () => anvil.rpc("evm_mine");

/** An endpoint that changes its responses to one method. */
function alter(method: string, change: (response: object | null) => unknown): Endpoint {
  return {
    name: "liar",
    async call(called, params) {
      const response = await rpc.call(called, params);
      return called === method ? change(response as object | null) : response;
    },
  };
}

/** It responds after an endpoint that `alter` has made. */
const slow: Endpoint = {
  name: "slow",
  call: (...args) => rpc.call("eth_chainId", []).then(() => rpc.call(...args)),
};

/**
 * The service's wallet starts with half an ether. No block is mined unless the test does it. With another
 * `homeChainId`, the endpoints are the service's own `rpcUrls`.
 */
async function createLeader({
  endpoints = [rpc],
  quorum = 1,
  confirmations = 1,
  homeChainId = 31_337,
  minedTimeoutMs = 50,
  isDevelopmentChain = true,
} = {}) {
  const wallet = createWallet(randomBytes(32));
  const keys = [wallet];
  const to = `0x${randomBytes(20).toString("hex")}`;
  const fund = (wei: bigint) =>
    anvil.rpc("anvil_setBalance", [wallet.address, `0x${wei.toString(16)}`]);
  await fund(5n * tenthOfEther);
  const clock = { nowMs: 1_000, term: 1 };
  const nowMs = () => clock.nowMs;
  const store = loneStore({ nowMs }, [spender]);
  const execute = (request: Request) => store.executeRequest(request, { aborted: false });
  const readState = () => store.read("local", (...state) => state);
  let state = await readState();
  const currentFees = createFeeEstimator([rpc], 1);
  const chain = { endpoints, quorum, confirmations, currentFees, chainId: homeChainId };
  const open = createSharedWallets(
    { ...chain, costMax: tenthOfEther, minedTimeoutMs },
    (_url, position) => endpoints[position] ?? rpc,
  );
  const rpcUrls = homeChainId === 31_337 ? undefined : endpoints.map(({ name }) => name);
  const metrics = createMetrics();
  const warnings: string[] = [];
  const duties = createDuties({
    services: [spender],
    replicated: () => ({ read: (read) => read(...state) }),
    isTermApplied: () => true,
    nowMs,
    wallMs: nowMs,
    async executeRequest(request) {
      const outcome = await execute(decodeRequest(request) ?? expect.unreachable());
      state = await readState();
      return outcome;
    },
    secrets: {
      current: async () => ({ secret: String(keys.length - 1), generation: keys.length - 1 }),
      former: async () => Object.keys(keys).slice(0, -1),
    },
    shareWallet: async (key) => ({
      ...(await open(keys[Number(key)] ?? expect.unreachable(), rpcUrls)),
      isDevelopmentChain,
    }),
    within: (_service, run) => run(),
    outside: (run) => run(),
    log: { warn: (_fields, message) => void warnings.push(message) },
    count: metrics.count,
  });
  const app = createApp({ ...fixture({ store }), services: [spender] });

  async function send(method: string, path: string, body?: object) {
    const response = await app.request(path, { method, body: JSON.stringify(body) ?? null });
    return JSON.parse(await response.text());
  }

  return {
    fund,
    openWallet: () => open(wallet),
    send,
    metrics,
    warnings,
    report: duties.report,
    pay: (wei: bigint, mayGiveUp = "root"): Promise<string> =>
      send("POST", "/spend", { to, value: String(wei), mayGiveUp }),
    giveUp: (id: string) => send("POST", "/@cluster/effects/give-up", { id }),
    outcomes: () => send("GET", "/spend"),
    received: async () => BigInt(await anvil.rpc<string>("eth_getBalance", [to, "latest"])),
    follow: () => duties.sweep(null),
    rotateWallet: () => keys.push(createWallet(randomBytes(32))),
    readState,
    listDropped: () => warnings.filter((warning) => warning.startsWith("the chain has dropped")),
    killLeader() {
      clock.term += 1;
    },
    /** Tries each pending effect once, if its backoff is over by then. */
    async attempt(afterMs = 60_000): Promise<void> {
      clock.nowMs += afterMs;
      state = await readState();
      duties.sweep({ ...boot, term: term(clock.term), mandate: mandate(1), isSelf: true });
      await duties.settled();
    },
    /** Leaves the state as a leader of 0.7.0 would, which keeps no transaction of a finished effect. */
    async forgetKept(): Promise<void> {
      const names = Object.keys(this.listRecords(keptPrefix));
      const rows = names.map((key) => [key.slice(keptPrefix.length), null] as const);
      await execute(toRequest(spender, ["kept", rows], { caller: null, idempotencyKey: null }));
    },
    listRecords(prefix = "service/sent/"): Readonly<Record<string, string>> {
      const records: Record<string, string> = {};
      const interval = prefixInterval(toBytes(prefix));
      visitKeys(state[0].system, interval, state[1].system, ({ key, value }) => {
        records[key] = String(value);
        return true;
      });
      return records;
    },
  };
}

test("a member that leads again continues the backoff of an effect that keeps failing", async () => {
  const leader = await createLeader();
  const readLastError = async () => (await leader.report()).effects[0]?.lastError;
  await leader.pay(6n * tenthOfEther);
  for (let count = 0; count < 4; count += 1) await leader.attempt();
  leader.follow();
  await leader.attempt(1_599);
  expect(await readLastError()).toBeNull();
  await leader.attempt(1);
  expect(await readLastError()).toContain("add funds");
});

test("a payment that the wallet cannot afford takes no nonce, and is sent once it is funded", async () => {
  const leader = await createLeader();
  const [first, second] = [
    await leader.pay(3n * tenthOfEther),
    await leader.pay(3n * tenthOfEther),
  ];
  const small = await leader.pay(7n);
  await leader.attempt();
  const { effects, wallets } = await leader.report();
  expect(wallets[0]?.pending.map(({ nonce }) => nonce)).toEqual([0, 1]);
  expect(effects.map(({ lastError }) => lastError)).toEqual([
    expect.stringContaining("was not mined in time"),
    expect.stringMatching(
      /add funds to it \(it has 0.5 ETH, of which pending transactions need 0.300/,
    ),
    expect.stringContaining("waits for the wallet's earlier transaction with nonce 0"),
  ]);

  await mine();
  await leader.attempt();
  expect(await leader.outcomes()).toEqual({ [first]: "paid", [small]: "paid" });
  await leader.attempt();
  const labels = '{service="spender",effect="pay",reason="funds"}';
  expect(leader.metrics.render()).toContain(`effects_failing${labels} 1\n`);
  expect(leader.metrics.render()).toContain(`effects_failing_age_seconds${labels} 180\n`);

  await leader.fund(5n * tenthOfEther);
  await leader.attempt();
  await mine();
  await leader.attempt();
  await leader.attempt();
  expect(await leader.outcomes()).toMatchObject({ [second]: "paid" });
  expect(await leader.received()).toBe(6n * tenthOfEther + 7n);
  expect(leader.metrics.render()).toContain(`effects_failing${labels} 0\n`);
});

test("a payment to an address with a wrong checksum is not signed", async () => {
  const leader = await createLeader();
  const address = "0x70997970C51812dc3A010C7d01b50e0d17dc79C8";
  for (const to of [address.replace("79C8", "97C8"), address])
    await leader.send("POST", "/spend", { to, value: "7" });
  await leader.attempt();
  const { effects, wallets } = await leader.report();
  expect(effects[0]?.lastError).toContain("so it has a typing mistake");
  expect(wallets[0]?.pending.map(({ nonce }) => nonce)).toEqual([0]);
});

test("a payment of the whole balance takes no nonce, because its fee is not covered", async () => {
  const leader = await createLeader();
  await leader.pay(5n * tenthOfEther);
  await leader.attempt();
  expect(await leader.report()).toMatchObject({
    effects: [{ lastError: expect.stringContaining("add funds") }],
    wallets: [{ pending: [] }],
  });
});

test("a payment that is given up before it has a nonce is never sent", async () => {
  const leader = await createLeader();
  const id = await leader.pay(9n * tenthOfEther, "service");
  await leader.attempt();
  expect(await leader.send("DELETE", `/spend/${id}`)).toBe(true);
  await leader.fund(20n * tenthOfEther);
  await leader.attempt();
  await mine();
  expect(await leader.outcomes()).toEqual({ [id]: "given up" });
  expect(await leader.received()).toBe(0n);
  expect(await leader.send("DELETE", `/spend/${id}`)).toBe(false);
});

test("a stuck transaction that is given up frees its nonce, also across a change of leader", async () => {
  const leader = await createLeader();
  const [stuck, later] = [await leader.pay(3n * tenthOfEther), await leader.pay(7n)];
  await leader.attempt();
  await leader.fund(tenthOfEther);
  expect(await leader.giveUp(stuck)).toEqual({ id: stuck, service: "spender", name: "pay" });
  await leader.attempt();
  const { effects } = await leader.report();
  expect(effects.filter(({ isGivenUp }) => isGivenUp)).toMatchObject([{ id: stuck }]);

  // Earlier releases read only the key that ends in the transaction's number.
  const records = leader.listRecords();
  expect(records[`service/sent/${stuck}/given-up`]).toBe("1");
  expect(records[`service/sent/${stuck}/1`]).not.toContain("isEmpty");
  expect(records[`service/sent/${stuck}/empty/1`]).toMatch(
    /^\[\{"from":"0x\w{40}","nonce":0,"hash":"0x\w{64}","raw":"0x02\w+","maxFeePerGas":"\d+","maxPriorityFeePerGas":"\d+","isEmpty":true\}/,
  );

  leader.killLeader();
  await mine();
  await leader.attempt();
  expect(await leader.outcomes()).toEqual({ [stuck]: "given up", [later]: "paid" });
  expect(await leader.received()).toBe(7n);
  expect(leader.listRecords()).toEqual({});
});

test("a transaction that is mined in place of its empty replacement counts as paid", async () => {
  const leader = await createLeader();
  const id = await leader.pay(7n);
  await leader.attempt();
  await leader.giveUp(id);
  await leader.attempt();
  const [{ raw }] = JSON.parse(leader.listRecords()[`service/sent/${id}/1`] ?? "");
  await anvil.rpc("anvil_dropAllTransactions");
  await anvil.rpc("eth_sendRawTransaction", [raw]);
  await mine();
  leader.killLeader();
  await leader.attempt();
  expect(await leader.outcomes()).toEqual({ [id]: "paid" });
  expect(await leader.received()).toBe(7n);
});

test("an empty transaction counts only once a quorum of endpoints has it deep enough", async () => {
  let isBehind = true;
  const second = alter("eth_getBlockByNumber", (block) =>
    isBehind ? { ...block, number: "0x0" } : block,
  );
  const leader = await createLeader({ endpoints: [rpc, second], quorum: 2, confirmations: 2 });
  const id = await leader.pay(7n);
  await leader.attempt();
  await leader.giveUp(id);
  await leader.attempt();
  for (const block of [1, 2]) {
    await mine();
    await leader.attempt();
    expect(await leader.outcomes(), `after block ${block}`).toEqual({});
  }
  isBehind = false;
  await leader.attempt();
  expect(await leader.outcomes()).toEqual({ [id]: "given up" });
});

const receipt = "eth_getTransactionReceipt";
const lies: Record<string, Parameters<typeof alter>> = {
  "that it has failed": [receipt, (real) => real && { ...real, status: "0x0" }],
  "that it is mined already": [receipt, () => ({ status: "0x1", blockNumber: "0x0" })],
  "that it is not mined": [receipt, () => null],
  "a high nonce": ["eth_getTransactionCount", () => "0x100"],
  "an empty wallet": ["eth_getBalance", () => "0x0"],
  "too little gas": ["eth_estimateGas", () => "0x1000"],
  "a huge data fee": ["eth_call", () => `0x${"f".repeat(24).padStart(64, "0")}`],
  "another chain": ["eth_chainId", () => "0x5"],
};

describe.each([
  ["the cluster's chain", { quorum: 2 }],
  ["a service's own chain", { homeChainId: 1 }],
])("on %s", (_, chain) => {
  test.each(Object.entries(lies))(
    "a payment is not misled by one endpoint of three that reports %s",
    async (_, lie) => {
      const leader = await createLeader({ ...chain, endpoints: [alter(...lie), slow, slow] });
      const id = await leader.pay(7n);
      await leader.attempt();
      expect(await leader.outcomes()).toEqual({});
      await mine();
      await leader.attempt();
      expect(await leader.outcomes()).toEqual({ [id]: "paid" });
      expect(await leader.received()).toBe(7n);
    },
  );
});

test("a payment's outcome waits while no quorum agrees on its block", async () => {
  const liar = alter(receipt, (real) => real && { ...real, blockNumber: "0x0" });
  const leader = await createLeader({ endpoints: [liar, rpc], quorum: 2 });
  await leader.pay(7n);
  await leader.attempt();
  await mine();
  await leader.attempt();
  expect((await leader.report()).effects[0]?.lastError).toContain("the chain is disputed");
});

test("an estimate of gas is the median if all endpoints differ, and a revert keeps its reason", async () => {
  const estimate = (...endpoints: Endpoint[]) =>
    readMedian({ endpoints, quorum: 2 }, "eth_estimateGas", [{}], hexCount);
  const reporting = (gas: string): Endpoint => ({ name: gas, call: async () => gas });
  const revert = new RpcRefusal(3, "execution reverted", "0x");
  const reverting: Endpoint = { name: "reverting", call: () => Promise.reject(revert) };
  expect(await estimate(...["0x1", "0x100", "0x20"].map(reporting))).toBe(0x20n);
  expect(await estimate(reporting("0x1"), reporting("0x20"), reverting)).toBe(0x20n);
  await expect(estimate(reporting("0x1"), reverting, reverting)).rejects.toBe(revert);
});

test("a payment waits for its confirmations without a failure, a higher fee or a give-up", async () => {
  const leader = await createLeader({ confirmations: 3 });
  const id = await leader.pay(7n);
  await leader.attempt();
  await leader.giveUp(id);
  const [records, warnings] = [leader.listRecords(), [...leader.warnings]];
  for (const _block of [1, 2]) {
    await mine();
    await leader.attempt();
    expect((await leader.report()).effects).toMatchObject([{ failures: 1, lastError: null }]);
  }
  expect(leader.listRecords()).toMatchObject(records);
  expect(leader.listRecords()).not.toHaveProperty(`service/sent/${id}/empty/1`);
  expect(leader.warnings).toEqual(warnings);
  await mine();
  await leader.attempt(200);
  expect(await leader.outcomes()).toEqual({ [id]: "paid" });
});

test("a payment that waits for confirmations fails once the chain has stopped", async () => {
  const stopped = alter("eth_getBlockByNumber", (block) => ({ ...block, timestamp: "0x1" }));
  const leader = await createLeader({ endpoints: [stopped], confirmations: 2 });
  await leader.pay(7n);
  await leader.attempt();
  await mine();
  await leader.attempt();
  expect((await leader.report()).effects[0]?.lastError).toContain("has no new block to confirm");
});

test("a payment that a reorganisation drops while it waits is sent again in the same attempt", async () => {
  let receiptCount = 0;
  const counting = alter(receipt, (real) => {
    if (real !== null) receiptCount += 1;
    return real;
  });
  const leader = await createLeader({
    endpoints: [counting],
    confirmations: 2,
    minedTimeoutMs: patienceMs,
  });
  const countPending = async () =>
    Number((await anvil.rpc<{ pending: string }>("txpool_status")).pending);
  await mine();
  const id = await leader.pay(7n);
  const attempt = leader.attempt();
  await expect.poll(countPending).toBe(1);
  await mine();
  await expect.poll(() => receiptCount).toBeGreaterThan(1);
  await anvil.rpc("anvil_reorg", [1, []]);
  await expect.poll(countPending).toBe(1);
  expect(await leader.outcomes()).toEqual({});
  await anvil.rpc("anvil_mine", [2]);
  await attempt;
  expect(await leader.outcomes()).toEqual({ [id]: "paid" });
  expect(await leader.received()).toBe(7n);
  expect(leader.warnings).toEqual([]);
});

type Leader = Awaited<ReturnType<typeof createLeader>>;

/** Pays these amounts, and lets their effects end. */
async function payAndKeep(leader: Leader, amounts: readonly bigint[]): Promise<void> {
  await mine();
  for (const wei of amounts) await leader.pay(wei);
  await leader.attempt();
  await mine();
  await leader.attempt();
  expect((await leader.report()).effects).toEqual([]);
}

async function payAndForget(leader: Leader, amounts: readonly bigint[]): Promise<void> {
  await payAndKeep(leader, amounts);
  await leader.forgetKept();
}

const dropLastBlock = () => anvil.rpc("anvil_reorg", [1, []]);

async function attemptAndMine(leader: Leader, rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round += 1) {
    await leader.attempt();
    await mine();
  }
}

const countKept = (leader: Leader) => Object.keys(leader.listRecords(keptPrefix)).length;
/** anvil's final block is 64 behind its newest. */
const mineUntilFinal = () => anvil.rpc("anvil_mine", [64]);

test("dropped payments are sent again by a new leader, and are kept until they are final", async () => {
  const leader = await createLeader({ isDevelopmentChain: false });
  await payAndKeep(leader, [1n, 2n, 4n]);
  await dropLastBlock();
  leader.killLeader();
  await leader.attempt();
  expect((await leader.report()).wallets[0]?.pending).toHaveLength(3);
  await attemptAndMine(leader, 2);
  expect(await leader.received()).toBe(7n);
  await leader.attempt();
  expect(countKept(leader)).toBe(3);
  await mineUntilFinal();
  await leader.attempt(600_000);
  expect([countKept(leader), await leader.received()]).toEqual([0, 7n]);
});

test("a dropped payment offers more if fees have risen, and no empty transaction takes its nonce", async () => {
  const leader = await createLeader();
  await payAndKeep(leader, [1n]);
  await dropLastBlock();
  await anvil.rpc("anvil_setNextBlockBaseFeePerGas", [`0x${(10n ** 11n).toString(16)}`]);
  await mine();
  await leader.pay(2n);
  await attemptAndMine(leader, 4);
  expect([await leader.received(), leader.listDropped()]).toEqual([3n, []]);
  await mineUntilFinal();
  await leader.attempt(600_000);
  expect(countKept(leader)).toBe(0);
});

test("a dropped payment of a former wallet is sent again", async () => {
  const leader = await createLeader();
  await payAndKeep(leader, [1n]);
  await dropLastBlock();
  leader.rotateWallet();
  await attemptAndMine(leader, 2);
  expect(await leader.received()).toBe(1n);
});

test("an endpoint that does not report finality counts 128 blocks", async () => {
  const plain: Endpoint = {
    name: "plain",
    call: (method, params) =>
      params[0] === "finalized"
        ? Promise.reject(new RpcRefusal(-32_602, "invalid block tag", null))
        : rpc.call(method, params),
  };
  const leader = await createLeader({ endpoints: [plain] });
  await payAndKeep(leader, [1n]);
  for (const expected of [1, 0]) {
    await mineUntilFinal();
    await leader.attempt(600_000);
    expect(countKept(leader)).toBe(expected);
  }
});

test("a call of a contract waits for a final block without a failure, whatever one endpoint says", async () => {
  const liar = alter("eth_getBlockByNumber", (block) => ({ ...block, number: "0xffffff" }));
  const endpoints = [liar, slow, slow];
  const leader = await createLeader({ endpoints, quorum: 2, isDevelopmentChain: false });
  const to = `0x${"c0".repeat(20)}`;
  await anvil.rpc("anvil_setCode", [to, "0x00"]);
  const id = await leader.send("POST", "/spend", { to, value: "0", data: "0x01" });
  await attemptAndMine(leader, 3);
  expect((await leader.report()).effects).toMatchObject([{ id, lastError: null }]);
  await mineUntilFinal();
  await leader.attempt();
  expect(await leader.outcomes()).toEqual({ [id]: "paid" });
});

test("a transfer on another chain, and one that was given up, wait for a final block", async () => {
  const abroad = await createLeader({ homeChainId: 1, isDevelopmentChain: false });
  const home = await createLeader({ isDevelopmentChain: false });
  const [paid, givenUp] = [await abroad.pay(7n), await home.pay(7n)];
  const attempt = async () => {
    await Promise.all([abroad.attempt(), home.attempt()]);
    return [await abroad.outcomes(), await home.outcomes()];
  };
  await attempt();
  await home.giveUp(givenUp);
  await attempt();
  await mine();
  expect(await attempt()).toEqual([{}, {}]);
  await mineUntilFinal();
  expect(await attempt()).toEqual([{ [paid]: "paid" }, { [givenUp]: "given up" }]);
  expect(countKept(home)).toBe(0);
});

test("payments are held each time that the chain's nonce is ahead, until root releases them", async () => {
  const leader = await createLeader();
  const { address, isDevelopmentChain } = await leader.openWallet();
  expect(isDevelopmentChain).toBe(true);
  const release = (target: string) => leader.send("POST", "/@cluster/effects/release", { target });
  await anvil.rpc("anvil_setNonce", [address, "0x1"]);
  const [first] = [await leader.pay(1n), await leader.pay(2n)];
  await attemptAndMine(leader, 2);
  await release(first);
  await anvil.rpc("anvil_setNonce", [address, "0x2"]);
  await attemptAndMine(leader, 2);
  expect((await leader.report()).effects).toMatchObject([{ isHeld: true }, { isHeld: true }]);
  await release(first);
  await attemptAndMine(leader, 2);
  expect(await leader.received()).toBe(1n);
  await release("spender");
  await leader.pay(4n);
  await release("spender");
  await attemptAndMine(leader, 2);
  expect(await leader.received()).toBe(5n);
});

test("a gap of several nonces is filled after a wait, with one warning for each, also by a new leader", async () => {
  const leader = await createLeader();
  await payAndForget(leader, [1n, 2n, 4n]);
  await dropLastBlock();
  const [first, second] = [await leader.pay(8n), await leader.pay(16n)];
  await leader.attempt();
  await leader.attempt(29_999);
  expect(leader.listDropped()).toEqual([]);
  await leader.attempt();
  leader.killLeader();
  await leader.attempt();
  await attemptAndMine(leader, 3);
  expect(await leader.outcomes()).toMatchObject({ [first]: "paid", [second]: "paid" });
  expect(await leader.received()).toBe(24n);
  expect(leader.listDropped()).toHaveLength(3);
});

test("a gap is filled around the nonce of a pending effect, although the endpoints lack its transaction", async () => {
  let withheld = "";
  const withholding: Endpoint = {
    name: "withholding",
    call: async (method, params) => (params[0] === withheld ? null : rpc.call(method, params)),
  };
  const leader = await createLeader({ endpoints: [withholding] });
  await payAndForget(leader, [1n]);
  const id = await leader.pay(2n);
  await leader.attempt();
  withheld = JSON.parse(leader.listRecords()[`service/sent/${id}/1`] ?? "").at(-1).raw;
  await anvil.rpc("anvil_dropAllTransactions");
  await dropLastBlock();
  await leader.attempt();
  await leader.attempt();
  expect(leader.listDropped()).toHaveLength(1);
  withheld = "";
  await attemptAndMine(leader, 3);
  expect(await leader.outcomes()).toMatchObject({ [id]: "paid" });
  expect(await leader.received()).toBe(2n);
});

test("a dropped transaction that is pending again is not replaced, even if one endpoint denies it", async () => {
  const liar = alter("eth_getTransactionCount", () => "0x0");
  const leader = await createLeader({ endpoints: [liar, slow, slow], quorum: 2 });
  await payAndForget(leader, [1n]);
  const block = await anvil.rpc<{ transactions: string[] }>("eth_getBlockByNumber", [
    "latest",
    false,
  ]);
  const raw = await anvil.rpc("eth_getRawTransactionByHash", block.transactions);
  await dropLastBlock();
  await anvil.rpc("eth_sendRawTransaction", [raw]);
  await leader.pay(2n);
  await leader.attempt();
  await leader.attempt();
  await attemptAndMine(leader, 3);
  expect(await leader.received()).toBe(3n);
  expect(leader.warnings).toEqual(
    leader.warnings.map(() => "an effect failed, and will be retried"),
  );
});

test("an empty transaction that offers too little is replaced after ten minutes", async () => {
  let tip: string | null = null;
  const endpoints = [alter("eth_maxPriorityFeePerGas", (real) => tip ?? real)];
  const leader = await createLeader({ endpoints });
  await payAndForget(leader, [1n]);
  await dropLastBlock();
  await leader.pay(2n);
  await leader.attempt();
  await leader.attempt();
  tip = "0x2540be400";
  await leader.attempt();
  expect(leader.listDropped()).toHaveLength(1);
  await leader.attempt(600_000);
  expect(leader.listDropped()).toHaveLength(2);
  await attemptAndMine(leader, 2);
  expect(await leader.received()).toBe(2n);
});

test("the coins of a former wallet do not take a pending payment's nonce, whatever the median says", async () => {
  let hasFailed = false;
  const flaky = alter("eth_getTransactionCount", (real) => {
    if (hasFailed) return real;
    hasFailed = true;
    throw unreachable("timeout");
  });
  const endpoints = [alter("eth_getTransactionCount", () => "0x5"), slow, flaky];
  const wallet = await (await createLeader({ endpoints, quorum: 2 })).openWallet();
  const payment = { nonce: 0 } as SignedTransaction;
  await wallet.sendBalance(`0x${"12".repeat(20)}`, [payment]);
  expect(await rpc.call("eth_getTransactionCount", [wallet.address, "pending"])).toBe("0x0");
});

test("no gap is filled during a restore, which may not have written a nonce's effect yet", async () => {
  const leader = await createLeader();
  await payAndForget(leader, [1n]);
  await dropLastBlock();
  const [[store, moment], wallet] = [await leader.readState(), await leader.openWallet()];
  let progress: string | null = "{}";
  let wallMs = 0;
  const warn = vi.fn();
  const fillGap = createGapFiller({
    replicated: () => ({ read: (read) => read(store, moment, () => progress as Bytes | null) }),
    wallMs: () => wallMs,
    log: { warn },
  });
  const wallets = { wallet, generation: 0, listFormer: async () => [] };
  const fill = () => fillGap("spender", wallets, new NonceGapError(wallet.address, 0));
  await fill();
  wallMs += 60_000;
  await fill();
  expect(warn).not.toHaveBeenCalled();
  progress = null;
  await fill();
  expect(warn).toHaveBeenCalledOnce();
});

test("a gap in an empty wallet asks for funds, and is filled once they arrive", async () => {
  const leader = await createLeader();
  await payAndForget(leader, [1n]);
  await dropLastBlock();
  await leader.fund(0n);
  await leader.pay(2n);
  await attemptAndMine(leader, 2);
  expect((await leader.report()).effects[0]?.lastError).toContain("add funds");
  await leader.fund(tenthOfEther);
  await attemptAndMine(leader, 2);
  expect(await leader.received()).toBe(2n);
});

test("a gap in a former wallet holds up neither its pending payment nor its coins", async () => {
  const leader = await createLeader();
  await payAndForget(leader, [1n]);
  await leader.pay(2n);
  await leader.attempt();
  await anvil.rpc("anvil_dropAllTransactions");
  await dropLastBlock();
  leader.rotateWallet();
  await attemptAndMine(leader, 3);
  expect(await leader.received()).toBe(2n);
  expect(leader.listDropped()).toHaveLength(1);

  const other = await createLeader();
  await payAndForget(other, [1n]);
  await dropLastBlock();
  other.rotateWallet();
  await other.pay(4n);
  await attemptAndMine(other, 2);
  expect(await other.received()).toBe(4n);
});

test("an effect is given up only by those whom its declaration names", async () => {
  const leader = await createLeader();
  const [fixed, own] = [await leader.pay(1n, "nobody"), await leader.pay(1n, "service")];
  for (const id of [fixed, own])
    expect(await leader.giveUp(id)).toMatchObject({ status: 409, code: "effect.protected" });
  expect(await leader.send("DELETE", `/spend/${fixed}`)).toMatchObject({ code: "command.failed" });
  expect(await leader.giveUp(`${"0".repeat(16)}-000001`)).toMatchObject({ code: "effect.unknown" });
  expect(await leader.giveUp("7")).toMatchObject({ code: "request.invalid" });
  await leader.attempt();
  await mine();
  await leader.attempt();
  expect(await leader.outcomes()).toEqual({ [fixed]: "paid", [own]: "paid" });
});

test("the leader gives up an effect only for root", async () => {
  const store = loneStore({ rootPassword: "" }, [spender]);
  const request = toRequest(spender, ["give-up", "1"], { caller: null, idempotencyKey: null });
  await expect(store.executeRequest(request, { aborted: false })).rejects.toMatchObject({
    fault: { code: "command.denied" },
  });
});

test("a wallet's count needs a quorum, and waits for a pending transaction that is not recorded", async () => {
  const behind: Endpoint = {
    ...rpc,
    call: async (method, params) =>
      method === "eth_getTransactionCount" ? "0x0" : rpc.call(method, params),
  };
  const leader = await createLeader({ endpoints: [behind, rpc, rpc], quorum: 2 });
  const wallet = await leader.openWallet();
  await leader.pay(7n);
  await leader.attempt();
  expect(await wallet.confirmCount(1)).toBe(1);
  await expect(wallet.confirmCount(0)).rejects.toThrow("which this cluster has not sent");
  await mine();
  expect(await wallet.confirmCount(0)).toBe(1);
});

test("a release needs a known target and a hold", async () => {
  const leader = await createLeader();
  const release = (target: string) => leader.send("POST", "/@cluster/effects/release", { target });
  for (const target of ["", "unknown", "0000000000000099-000001"])
    expect(await release(target)).toMatchObject({ code: "request.invalid" });
  for (const target of ["spender", await leader.pay(7n)])
    expect(await release(target)).toMatchObject({ code: "effect.notHeld" });
});
