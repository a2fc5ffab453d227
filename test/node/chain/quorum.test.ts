import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { createCheckpointSigner } from "../../../node/src/chain/signed/checkpointTypedData.ts";
import { newestBeginning } from "../../../node/src/consensus/state/beginning.ts";
import { noHash } from "../../../node/src/consensus/state/ids.ts";
import { falsifyResult } from "../../../scripts/local/network/lies.ts";
import { openContract } from "../../../scripts/verify/contract.ts";
import { catchFault } from "../../support/faults.ts";
import { forgeClusterResult } from "../../support/forgedCluster.ts";
import { patienceMs } from "../../support/patience.ts";
import { recordingCount, recordingLog } from "../../support/recorders.ts";
import { type RpcProxy, startRpcProxy, type Tamper } from "../../support/rpcProxy.ts";
import { lastTransaction, startWorld, testBootKey, type World } from "./nodes.ts";

let world: World;
let proxies: readonly RpcProxy[];

beforeAll(async () => {
  world = await startWorld({ nodes: 1, genesisSize: 1 });
  await world.register(0);
  proxies = await Promise.all([1, 2, 3].map(() => startRpcProxy(world.anvil.url)));
});
afterAll(async () => {
  await Promise.all([...proxies.map((proxy) => proxy.stop()), world.stop()]);
});
beforeEach(() => {
  for (const proxy of proxies) proxy.tamper((_, forward) => forward());
});

/** Forges the result of `cluster()`. All other calls are forwarded. */
const forgesMandate = (mandate: bigint) => forgeClusterResult((truth) => ({ ...truth, mandate }));
const forgesAnchor: Tamper = async (call, forward) => {
  const word = `0x${"ab".repeat(32)}` as const;
  const anchor = { beginning: word, index: 9n, blockNumber: 1n, logRoot: word, stateHash: word };
  return falsifyResult("latestAnchor", () => anchor)(call, await forward());
};
const isUnreachable: Tamper = () => Promise.reject(new Error("away"));
const neverResponds: Tamper = async () => null;

function tamper(position: number, behaviour: Tamper): void {
  const proxy = proxies[position];
  if (proxy === undefined) throw new Error(`there is no endpoint ${position}`);
  proxy.tamper(behaviour);
}

async function open(rpcQuorum: number, callTimeoutMs = patienceMs) {
  const { log, lines } = recordingLog();
  const counts = recordingCount();
  const rpcUrls = proxies.map(({ url }) => url);
  const options = { rpcUrls, rpcQuorum, log, count: counts.count, callTimeoutMs };
  return { chain: await world.chain(0, options), lines, counts };
}

test("with an RPC quorum of one, a node starts, reads and writes through any working endpoint", async () => {
  tamper(0, isUnreachable);
  tamper(1, neverResponds);
  const { chain } = await open(1, 2_000);
  expect((await chain.read()).view.mandate).toBe(1);
  await chain.announceBoot(testBootKey(0), `0x${"9a".repeat(32)}`);
});

const changesResult =
  (method: string, change: (result: object[]) => unknown): Tamper =>
  async (call, forward) => {
    const response = JSON.parse(await forward());
    const result = call.method === method ? change(response.result) : response.result;
    return JSON.stringify({ ...response, result });
  };

describe("the logs and blocks that services read", () => {
  const allBlocks = () => [{ address: world.membership.contract, fromBlock: "0x0" }];

  test.each<[string, (logs: object[]) => unknown]>([
    ["adds", (logs) => [...logs, { ...logs[0], logIndex: "0x99" }]],
    ["changes", (logs) => logs.map((log) => ({ ...log, data: "0x01" }))],
    ["hides", () => []],
    ["returns null for", () => null],
  ])("are refused if one endpoint %s logs, and then come from the next", async (_, change) => {
    const truth = await world.anvil.rpc("eth_getLogs", allBlocks());
    tamper(0, changesResult("eth_getLogs", change));
    for (const takeItem of [undefined, () => true]) {
      const { chain } = await open(2);
      await expect(chain.call("eth_getLogs", allBlocks(), takeItem)).rejects.toThrow(
        /differ in eth_getLogs/,
      );
      expect(await chain.call("eth_getLogs", allBlocks())).toEqual(truth);
    }
  });

  test("are refused if one endpoint changes a block's time", async () => {
    const { chain } = await open(2);
    tamper(
      0,
      changesResult("eth_getBlockByNumber", (block) => ({ ...block, timestamp: "0x1" })),
    );
    await expect(chain.call("eth_getBlockByNumber", ["0x1", false])).rejects.toThrow(/differ/);
  });

  test("let no single endpoint make a block final", async () => {
    const { chain } = await open(2);
    const readFinal = () => chain.call("eth_getBlockByNumber", ["finalized", false]);
    const truth = await readFinal();
    tamper(0, async ({ params }, forward) =>
      params[0] === "finalized"
        ? JSON.stringify({ result: { number: "0xffff" } })
        : await forward(),
    );
    expect(truth).toHaveProperty("hash");
    expect(await readFinal()).toEqual(truth);
  });

  test("count despite a provider's own fields, a failed endpoint and a stream that ends early", async () => {
    const { chain } = await open(2);
    tamper(1, isUnreachable);
    tamper(
      2,
      changesResult("eth_getLogs", (logs) => logs.map((log) => ({ ...log, own: 1 }))),
    );
    const taken: unknown[] = [];
    await chain.call("eth_getLogs", allBlocks(), (log) => taken.push(log) < 2);
    expect(taken).toHaveLength(2);
  });

  test("are too large if only one endpoint serves that range", async () => {
    const { chain } = await open(2);
    const error = { code: -32_000, message: "the block range is too wide" };
    for (const position of [1, 2])
      tamper(position, async () => JSON.stringify({ jsonrpc: "2.0", id: 1, error }));
    expect(await catchFault(chain.call("eth_getLogs", allBlocks()))).toMatchObject({
      code: "chain.tooLarge",
    });
  });
});

test("an endpoint that lacks a block does not hide it by responding first", async () => {
  const { chain } = await open(1);
  const { promise: hasResponded, resolve } = Promise.withResolvers<void>();
  tamper(0, async () => {
    resolve();
    return JSON.stringify({ jsonrpc: "2.0", id: 1, result: null });
  });
  for (const position of [1, 2])
    tamper(position, (_, forward) => hasResponded.then(() => forward()));
  expect(await chain.blockAt(1n)).toMatchObject({ number: 1n });
});

test("a node that has started without the chain reads only from endpoints of the chain that it assumed", async () => {
  async function openAssuming(chainId: number) {
    tamper(0, isUnreachable);
    const identifyWithoutChain = async () => ({ chainId, contractVersion: 2 });
    const rpcUrls = proxies.slice(0, 1).map(({ url }) => url);
    const chain = await world.chain(0, { rpcUrls, identifyWithoutChain });
    tamper(0, (_, forward) => forward());
    return chain;
  }
  expect((await (await openAssuming(31_337)).read()).view.mandate).toBe(1);
  await expect((await openAssuming(5)).read()).rejects.toThrow(
    "serves chain 31337, but this node started from a stored view of chain 5",
  );
});

// protocol, "Who says what"
test("one lying RPC endpoint out of three cannot forge a mandate when the RPC quorum is two", async () => {
  const { chain, lines, counts } = await open(2);
  await world.anvil.rpc("evm_mine");
  tamper(0, forgesMandate(99n));

  expect((await chain.read()).view.mandate).toBe(1);
  await eventually(() => lines.filter(({ level }) => level === "warn")).toHaveLength(1);
  const [warning] = lines.filter(({ level }) => level === "warn");
  expect(warning).toMatchObject({
    sentence: "the endpoint disagrees about the cluster: it is lagging or returns false data",
    fields: { says: { mandate: 99 }, agreed: { mandate: 1 } },
  });
  expect(JSON.stringify(warning?.fields)).toContain('"endpoint":"rpc 1 (127.0.0.1:');
  expect(counts.of("chain_disagreements_total")).toBe(1);
});

test("the only RPC endpoint that responds is not said to disagree", async () => {
  const { chain, lines, counts } = await open(2);
  await world.anvil.rpc("evm_mine");
  tamper(0, isUnreachable);
  tamper(1, isUnreachable);

  await expect(chain.read()).rejects.toThrow("rpc 1");
  expect(lines.filter(({ sentence }) => sentence.includes("disagrees"))).toEqual([]);
  expect(counts.of("chain_disagreements_total")).toBe(0);
});

test.each([
  ["lies", forgesMandate(99n)],
  ["is down", isUnreachable],
  ["hangs", neverResponds],
])("a routine read gets a quorum in every turn although one endpoint %s", async (_, fault) => {
  const { chain } = await open(2);
  await world.anvil.rpc("evm_mine");
  tamper(0, fault);
  for (const _turn of proxies) expect((await chain.read(true)).view.mandate).toBe(1);
});

test("an anchor that only one endpoint shows is ignored", async () => {
  const { chain, counts } = await open(2);
  await world.anvil.rpc("evm_mine");
  tamper(0, forgesAnchor);

  expect((await chain.read()).view.anchor).toBeNull();
  await eventually(() => counts.of("chain_disagreements_total")).toBe(1);
});

test("a lying RPC endpoint is logged once for each false response, and once when it agrees again", async () => {
  const { chain, lines } = await open(2);
  await world.anvil.rpc("evm_mine");
  tamper(0, forgesMandate(98n));
  await chain.read();
  await chain.read();
  await world.anvil.rpc("evm_mine");
  await chain.read();
  await eventually(() => chain.disagreeingEndpoints()).toEqual([
    expect.stringMatching(/^rpc 1 \(127/),
  ]);
  tamper(0, (_, forward) => forward());
  await world.anvil.rpc("evm_mine");
  await chain.read();

  await eventually(() => lines.at(-1)?.sentence).toBe("the endpoint agrees with the others again");
  expect(chain.disagreeingEndpoints()).toEqual([]);
  expect(lines.filter(({ level }) => level === "warn")).toHaveLength(1);
});

test("an unreachable endpoint is logged once while others respond", async () => {
  const { chain, lines } = await open(2);
  tamper(2, isUnreachable);
  await chain.read();
  await chain.read();
  await eventually(() => lines.length).toBe(1);
  tamper(2, (_, forward) => forward());
  await chain.read();

  await eventually(() => lines.map(({ sentence }) => sentence)).toEqual([
    "the endpoint is not responding, but others are",
    "the endpoint agrees with the others again",
  ]);
  expect(JSON.stringify(lines[0]?.fields)).toMatch(/"endpoint":"rpc 3 .*socket hang up/);
});

test("a read fails with chain.disputed when too few endpoints agree", async () => {
  const { chain } = await open(2);
  await world.anvil.rpc("evm_mine");
  tamper(0, forgesMandate(98n));
  tamper(1, forgesMandate(99n));

  expect(await catchFault(chain.read())).toEqual({
    code: "chain.disputed",
    reason: expect.stringMatching(/^rpc . .*disagree, and fewer than 2 return the same result$/),
  });
});

test("unreachable or silent endpoints neither stop a quorum nor slow it down", async () => {
  const longerThanTestTimeoutMs = 600_000;
  const { chain } = await open(1, longerThanTestTimeoutMs);
  await world.anvil.rpc("evm_mine");
  tamper(0, isUnreachable);
  tamper(1, neverResponds);

  expect((await chain.read()).view.mandate).toBe(1);
});

test("an endpoint that lags does not take the node back to an older block", async () => {
  const { chain } = await open(1);
  const old = await world.anvil.rpc("eth_getBlockByNumber", ["latest", false]);
  await world.anvil.rpc("evm_mine");
  tamper(0, isUnreachable);
  const newest = await chain.read();

  const first = Promise.withResolvers<void>();
  const respondsLater: Tamper = (_, forward) => first.promise.then(forward);
  tamper(1, respondsLater);
  tamper(2, respondsLater);
  tamper(0, async ({ method }, forward) => {
    if (method !== "eth_getBlockByNumber") return await forward();
    setImmediate(first.resolve); // once this response has been sent
    return JSON.stringify({ result: old });
  });
  expect((await chain.read()).block).toEqual(newest.block);
});

test("a read fails with chain.unreachable and each endpoint's reason when too few RPC endpoints respond", async () => {
  const { chain } = await open(2);
  await world.anvil.rpc("evm_mine");
  tamper(0, isUnreachable);
  tamper(1, async () => "<html>");

  const fault = (await catchFault(chain.read())) as { code: string; reason: string };
  expect(fault.code).toBe("chain.unreachable");
  expect(fault.reason).toMatch(/rpc 1 .*socket hang up/);
  expect(fault.reason).toMatch(/rpc 2 .*not JSON-RPC/);
});

test("a call to an endpoint that never responds fails with the timeout as its reason", async () => {
  tamper(1, neverResponds);
  const endpoint = createRpcEndpoint(proxies[1]?.url ?? "", 1, 50);
  expect(await catchFault(endpoint.call("eth_chainId", []))).toMatchObject({
    code: "chain.unreachable",
    reason: expect.stringMatching(/rpc 2 .*no response in 50 ms/),
  });
});

test("a block's hash is accepted when a quorum of RPC endpoints returns it", async () => {
  const { chain } = await open(2);
  tamper(2, async (call, forward) => {
    const text = await forward();
    return call.method === "eth_getBlockByNumber"
      ? text.replaceAll(/"0x[0-9a-f]{64}"/g, `"0x${"6".repeat(64)}"`)
      : text;
  });
  const honest = await world.anvil.rpc<{ hash: string }>("eth_getBlockByNumber", ["0x1", false]);

  expect((await chain.blockAt(1n))?.hash).toBe(honest.hash);
  expect(await chain.blockAt(10_000n)).toBeNull();
});

test("a transaction succeeds although two of three endpoints are down", async () => {
  const { chain } = await open(1);
  tamper(0, isUnreachable);
  tamper(1, isUnreachable);
  const before = await world.anvil.rpc<string>("eth_blockNumber");

  await chain.announceBoot(testBootKey(0), `0x${"1".repeat(64)}`);
  expect(await world.anvil.rpc<string>("eth_blockNumber")).not.toBe(before);
});

test("one lying endpoint of three cannot inflate the wallet's fees", async () => {
  const tenThousandGwei = '{"jsonrpc":"2.0","id":1,"result":"0x9184e72a000"}';
  for (const liar of [0, 1, 2]) {
    const { chain } = await open(2);
    for (const proxy of proxies) proxy.tamper((_, forward) => forward());
    tamper(liar, async (call, forward) =>
      call.method === "eth_maxPriorityFeePerGas" ? tenThousandGwei : await forward(),
    );
    await chain.announceBoot(testBootKey(0), `0x${"1".repeat(64)}`);
    const { maxPriorityFeePerGas } = await lastTransaction(world, chain);
    expect(Number(maxPriorityFeePerGas)).toBeLessThan(100_000_000_000);
  }
});

test("responses that are not JSON-RPC make an endpoint unreachable, and do not crash the node", async () => {
  const { chain } = await open(1);
  const garbage = ["", "<html>", "[]", "{}", '{"result":7}', '{"result":{"number":"x"}}', "null"];
  for (const text of garbage) {
    for (const position of [0, 1, 2]) tamper(position, async () => text);
    expect(await catchFault(chain.read())).toMatchObject({ code: "chain.unreachable" });
    expect(await catchFault(chain.readRegistrationStatus())).toMatchObject({
      code: "chain.unreachable",
    });
    const announced = chain.announceBoot(testBootKey(0), `0x${"1".repeat(64)}`);
    expect(await catchFault(announced)).toMatchObject({ code: "chain.unreachable" });
  }
});

test("a member list that cannot be decoded makes an endpoint unreachable", async () => {
  const { chain } = await open(1);
  await world.anvil.rpc("evm_mine");
  for (const position of [0, 1, 2]) {
    tamper(position, async (call, forward) =>
      call.method === "eth_call" ? '{"jsonrpc":"2.0","id":1,"result":"0x1234"}' : forward(),
    );
  }
  expect(await catchFault(chain.read())).toEqual({
    code: "chain.unreachable",
    reason: expect.stringContaining("the contract's response cannot be decoded"),
  });
});

function eventually<T>(value: () => T) {
  return expect.poll(value, { interval: 10 });
}

describe("with an anchor in each block", () => {
  /** The block that has the anchor of each index. */
  const blocks = new Map<number, { readonly hash: string }>();

  function endsAt(index: number, otherwise: Tamper = (_, forward) => forward()): Tamper {
    return async (call, forward) =>
      call.method === "eth_getBlockByNumber" && call.params[0] === "latest"
        ? JSON.stringify({ jsonrpc: "2.0", id: 1, result: blocks.get(index) })
        : await otherwise(call, forward);
  }

  beforeAll(async () => {
    const chain = await world.chain(0);
    const sign = createCheckpointSigner(chain, world.enclaves[0]?.wallet ?? expect.unreachable());
    const beginning = newestBeginning((await chain.read()).view);
    for (const index of [1, 2, 3]) {
      const checkpoint = { beginning, index, logRoot: noHash, stateHash: noHash };
      await chain.anchor({
        checkpoint,
        signatures: [{ slot: 0, signature: await sign(checkpoint) }],
      });
      blocks.set(index, await world.anvil.rpc("eth_getBlockByNumber", ["latest", false]));
    }
  });

  test.each([
    ["is down", isUnreachable],
    ["hangs", neverResponds],
  ])(
    "two endpoints at different blocks agree on the earlier anchor while the third %s",
    async (_, third) => {
      tamper(1, endsAt(2));
      tamper(2, third);
      const { chain, counts } = await open(2, 600_000);
      expect((await chain.read()).view.anchor?.index).toBe(2);
      expect(counts.of("chain_disagreements_total")).toBe(0);
    },
  );

  test("an endpoint that lags cannot forge the anchor of its block", async () => {
    tamper(1, endsAt(2, forgesAnchor));
    tamper(2, isUnreachable);
    const { chain } = await open(2);
    expect(await catchFault(chain.read())).toMatchObject({ code: "chain.disputed" });
  });

  test("an endpoint cannot pass off an older block as a later one", async () => {
    blocks.set(0, { ...blocks.get(2), hash: blocks.get(1)?.hash ?? "" });
    tamper(1, endsAt(0));
    tamper(2, isUnreachable);
    const { chain } = await open(2);
    expect(await catchFault(chain.read())).toMatchObject({ code: "chain.disputed" });
  });

  test("an endpoint that forges the anchor cannot keep two honest ones from agreeing", async () => {
    tamper(1, endsAt(2));
    tamper(2, forgesAnchor);
    const { chain } = await open(2);
    expect((await chain.read()).view.anchor?.index).toBe(2);
  });

  test("a verifier that needs all three endpoints gets the anchor of the slowest", async () => {
    tamper(1, endsAt(2));
    tamper(2, endsAt(1));
    const endpoints = proxies.map(({ url }, position) =>
      createRpcEndpoint(url, position, patienceMs),
    );
    const contract = openContract(endpoints, world.membership.contract);
    expect((await contract.read()).view.anchor?.index).toBe(1);
  });
});
