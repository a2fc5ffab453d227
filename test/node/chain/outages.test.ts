import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { watchChain } from "../../../node/src/chain/contract/watch.ts";
import { mandate } from "../../../node/src/consensus/state/ids.ts";
import type { ChainView } from "../../../node/src/runtime/ports.ts";
import { startAnvil } from "../../support/anvil.ts";
import { catchFault } from "../../support/faults.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { freePort } from "../../support/processes.ts";
import { recordingLog } from "../../support/recorders.ts";
import type { Tamper } from "../../support/rpcProxy.ts";
import { startTestProxy, startTestWorld } from "./confirmationHelpers.ts";
import { testBootKey, type World } from "./nodes.ts";

const quoteHash = `0x${"9a".repeat(32)}`;

function watch(chain: Parameters<typeof watchChain>[0]["chain"], pollMs: number) {
  const views: ChainView[] = [];
  const faults: string[] = [];
  const stop = new AbortController();
  const watched = watchChain({
    chain,
    pollMs,
    isCalm: () => true,
    onView: (view) => views.push(view),
    onError: ({ fault }) => faults.push(fault.code),
    signal: stop.signal,
  });
  onTestFinished(async () => {
    stop.abort();
    await watched.ended;
  });
  return { views, faults, watched };
}

test("a watcher sees the contract's changes, and survives an outage of the chain", async () => {
  const folder = temporaryFolder();
  const stateFile = join(folder, "state.json");
  const world = await startTestWorld({ nodes: 1, genesisSize: 1 }, { stateFile });
  const { views, faults } = watch(await world.chain(0), 20);
  await eventually(() => views.at(-1)?.view.mandate).toBe(0);
  const own = await world.register(0);
  await eventually(() => views.at(-1)?.view.mandate).toBe(1);

  await world.anvil.stop();
  await eventually(() => faults.length).toBeGreaterThan(1);
  expect(new Set(faults)).toEqual(new Set(["chain.unreachable"]));
  expect(await catchFault(own.announceBoot(testBootKey(0), quoteHash))).toMatchObject({
    code: "chain.unreachable",
  });

  const seen = views.length;
  const again = await startAnvil({ port: world.anvil.port, stateFile });
  onTestFinished(() => again.stop("SIGKILL"));
  await eventually(() => views.length).toBeGreaterThan(seen);
  expect(views.at(-1)?.view.mandate).toBe(1);
  await own.announceBoot(testBootKey(0), quoteHash);
});

test("polling an idle chain costs one RPC call per poll, and returns the same object each time", async () => {
  const world = await startTestWorld({ nodes: 1, genesisSize: 1 });
  const proxy = await startTestProxy(world);
  const chain = await world.chain(0, { rpcUrls: [proxy.url] });
  await chain.read();
  await eventually(chain.funds.balance).not.toBeNull();
  const callsBefore = proxy.calls.length;
  const { views } = watch(chain, 10);
  await eventually(() => views.length).toBeGreaterThan(3);

  expect(new Set(views).size).toBe(1);
  const methods = proxy.calls.slice(callsBefore).map(({ method }) => method);
  expect(new Set(methods)).toEqual(new Set(["eth_getBlockByNumber"]));
});

test("a refresh reads the contract immediately, however long the poll interval is", async () => {
  const world = await startTestWorld({ nodes: 1, genesisSize: 1 });
  const { views, watched } = watch(await world.chain(0), 3_600_000);
  await eventually(() => views.length).toBe(1);
  await world.register(0);
  watched.refresh();
  await eventually(() => views.at(-1)?.view.mandate).toBe(1);
});

test("a refresh during a read causes another read, because the first may have started too early", async () => {
  const pending: ((view: ChainView) => void)[] = [];
  const chain = {
    // After a refresh it polls often for a while. Only the first two reads are answered by hand.
    read: () =>
      pending.length < 2
        ? new Promise<ChainView>((resolve) => pending.push(resolve))
        : Promise.resolve(view),
  };
  const { views, watched } = watch(chain, 3_600_000);
  const world = await startTestWorld({ nodes: 1, genesisSize: 1 });
  const view = await (await world.chain(0)).read();

  watched.refresh();
  expect(pending).toHaveLength(1);
  pending[0]?.(view);
  await eventually(() => pending.length).toBe(2);
  pending[1]?.(view);
  await eventually(() => views.length).toBeGreaterThan(1);
});

test("4.2 constant refresh requests cost no more than polling, and a change is still seen immediately", async () => {
  const world = await startTestWorld({ nodes: 1, genesisSize: 1 });
  const initialView = await (await world.chain(0)).read();
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const stop = new AbortController();
  let view = initialView;
  let reads = 0;
  const watched = watchChain({
    chain: {
      async read() {
        reads += 1;
        return view;
      },
    },
    pollMs: 500,
    isCalm: () => true,
    // As if a peer kept reporting a mandate that nobody else has seen.
    onView: () => watched.refresh(),
    onError: () => expect.unreachable(),
    signal: stop.signal,
  });
  const countReadsDuring = async (ms: number) => {
    const before = reads;
    await vi.advanceTimersByTimeAsync(ms);
    return reads - before;
  };
  await countReadsDuring(1_000);
  expect(await countReadsDuring(10_000)).toBe(20);
  view = { ...initialView, view: { ...initialView.view, mandate: mandate(7) } };
  expect(await countReadsDuring(1_000)).toBeGreaterThan(3);
  expect(await countReadsDuring(10_000)).toBe(20);
  stop.abort();
  await watched.ended;
});

test("a reorganisation that reverts a registration is detected, even at the same height", async () => {
  const world = await startTestWorld({ nodes: 2, genesisSize: 2 });
  const own = await world.register(0);
  await world.register(1);
  const before = await own.read();
  expect(before.view.mandate).toBe(1);

  await world.anvil.rpc("anvil_reorg", [1, []]);
  const after = await own.read();
  expect(after.block.number).toBe(before.block.number);
  expect(after.block.hash).not.toBe(before.block.hash);
  expect(after.view).toMatchObject({ mandate: 0, leader: null });
  expect(after.members).toHaveLength(1);
  expect((await own.blockAt(before.block.number))?.hash).toBe(after.block.hash);
});

test("sending a transaction waits for its block on a chain with a fixed block time", async () => {
  const world = await startTestWorld({ nodes: 1, genesisSize: 1 }, { blockTime: 1 });
  const own = await world.register(0);
  expect((await own.read()).view.mandate).toBe(1);
  const both = [1, 2].map(() => own.announceBoot(testBootKey(0), quoteHash));
  await expect(Promise.all(both)).resolves.toHaveLength(2);
});

test("a transaction that is not mined in time fails with chain.notMined, and the next call replaces it", async () => {
  const world = await startTestWorld({ nodes: 1, genesisSize: 1 }, { blockTime: 3_600 });
  const patient = await world.chain(0);
  const { wallet, instanceId } = world.enclaves[0] ?? unreachable();
  const registering = patient.register(1n, {
    instanceId,
    bootKey: testBootKey(0),
    quoteHash,
    endpoint: "http://127.0.0.1:8081",
    peerEndpoint: "127.0.0.1:9081",
  });
  await waitForPoolSize(world, 1);
  await world.anvil.rpc("evm_mine");
  await registering;

  const hasty = await world.chain(0, { minedTimeoutMs: 50 });
  const late = hasty.announceBoot(testBootKey(0), quoteHash);
  expect(await catchFault(late)).toMatchObject({ code: "chain.notMined", call: "announceBoot" });
  await catchFault(hasty.announceBoot(testBootKey(0), `0x${"9b".repeat(32)}`));
  await waitForPoolSize(world, 1);
  await world.anvil.rpc("evm_mine");
  expect(await world.anvil.rpc("eth_getTransactionCount", [wallet.address, "latest"])).toBe("0x2");
  await waitForPoolSize(world, 0);
});

test("a nonce is not used twice when the endpoint has not seen a transaction", async () => {
  const world = await startTestWorld({ nodes: 1, genesisSize: 1 });
  await world.register(0);
  const proxy = await startTestProxy(world);
  const counted = await world.anvil.rpc("eth_getTransactionCount", [
    world.enclaves[0]?.wallet.address,
    "latest",
  ]);
  proxy.tamper(async ({ method }, forward) =>
    method === "eth_getTransactionCount" ? JSON.stringify({ result: counted }) : await forward(),
  );
  const own = await world.chain(0, { rpcUrls: [proxy.url] });
  await world.anvil.rpc("evm_setAutomine", [false]);

  const both = [1, 2].map(() => own.announceBoot(testBootKey(0), quoteHash));
  await waitForPoolSize(world, 2);
  await world.anvil.rpc("evm_mine");
  await expect(Promise.all(both)).resolves.toHaveLength(2);
});

test("a transaction that reverts after its simulation succeeded fails with the contract's reason", async () => {
  const world = await startTestWorld({ nodes: 2, genesisSize: 2 });
  await world.register(0);
  await world.register(1);
  const proxy = await startTestProxy(world);
  const { promise: released, resolve: release } = Promise.withResolvers<void>();
  proxy.tamper(async ({ method }, forward) => {
    if (method === "eth_sendRawTransaction") await released;
    return await forward();
  });
  const { view, members } = await (await world.chain(0)).read();
  const leader = world.enclaves.findIndex(({ wallet }) => wallet.address === view.leader);
  const slow = await world.chain(1 - leader, { rpcUrls: [proxy.url] });
  const other = members.find(({ id }) => id !== view.leader) ?? unreachable();
  const change = { mandate: view.mandate, successorSlot: other.slot };

  const vote = catchFault(slow.castVote({ ...change, noConfidence: true }));
  await eventually(() => proxy.calls.at(-1)?.method).toBe("eth_sendRawTransaction");
  await (await world.chain(leader)).handOver(change);
  release();
  expect(await vote).toEqual({
    code: "chain.reverted",
    call: "castVote",
    error: "StaleMandate(1, 2)",
  });
});

test("a starting node waits for the chain, and logs that it is waiting", async () => {
  const world = await startTestWorld({ nodes: 1, genesisSize: 1 });
  const port = await freePort();
  const waitReasons: string[] = [];
  const { log, lines } = recordingLog();
  const stop = new AbortController();
  const opening = world.chain(0, {
    rpcUrls: [`http://user:secret@127.0.0.1:${port}/v3/key`],
    log,
    signal: stop.signal,
    onWaiting(reason) {
      waitReasons.push(reason);
      if (waitReasons.length === 2) stop.abort(new Error("seen enough"));
    },
  });

  await expect(opening).rejects.toThrow("seen enough");
  expect(waitReasons[0]).toContain("ECONNREFUSED");
  expect(lines.filter(({ level }) => level === "warn")).toHaveLength(1);
  expect(JSON.stringify([waitReasons, lines])).not.toMatch(/secret|v3/);
});

test("a node waits for an RPC endpoint that has no code at the contract's address yet, and reports the reason", async () => {
  const world = await startTestWorld({ nodes: 1, genesisSize: 1 });
  const proxy = await startTestProxy(world);
  const nothing = JSON.stringify({ jsonrpc: "2.0", id: 1, result: "0x" });
  const behind: Tamper = async ({ method }, forward) =>
    method === "eth_getCode" ? nothing : await forward();
  proxy.tamper(behind);
  const waitReasons: string[] = [];
  const chain = await world.chain(0, {
    rpcUrls: [proxy.url],
    onWaiting(reason) {
      waitReasons.push(reason);
      if (waitReasons.length === 2) proxy.tamper((_, forward) => forward());
    },
  });
  expect(waitReasons).toHaveLength(2);
  expect(waitReasons[0]).toMatch(
    /^the chain cannot be reached: rpc 1 \(.*\) has no code at 0x[0-9a-f]{40} on chain 31337: it is behind/,
  );
  expect((await chain.read()).view.mandate).toBe(0);
});

test("a different contract at the configured address fails start-up with chain.wrongContract", async () => {
  const world = await startTestWorld({ nodes: 1, genesisSize: 1 });
  const revertsAlways = "0x5f5ffd";
  const contract = `0x${"34".repeat(20)}`;
  await world.anvil.rpc("anvil_setCode", [contract, revertsAlways]);
  expect(await catchFault(world.chain(0, { contract }))).toMatchObject({
    code: "chain.wrongContract",
    reason: expect.stringMatching(/^on chain 31337, it does not implement mandate\(\)/),
  });
});

async function waitForPoolSize(world: World, expected: number): Promise<void> {
  await eventually(async () =>
    Number((await world.anvil.rpc<{ pending: string }>("txpool_status")).pending),
  ).toBe(expected);
}

/** Longer than a busy machine needs. A test that waits in vain fails after this time. */
function eventually<T>(value: () => T) {
  return expect.poll(value, { interval: 10 });
}

function unreachable(): never {
  throw new Error("the world of this test has no such part");
}

test("an RPC endpoint that returns out-of-range numbers counts as unreachable, and its long messages are truncated", async () => {
  const world = await startTestWorld({ nodes: 1, genesisSize: 1 });
  await world.register(0);
  const proxy = await startTestProxy(world);
  const chain = await world.chain(0, { rpcUrls: [proxy.url] });
  const announce = () => chain.announceBoot(testBootKey(0), quoteHash);

  const feeMethods = ["eth_maxPriorityFeePerGas", "eth_getTransactionCount", "eth_estimateGas"];
  for (const method of feeMethods) {
    for (const digits of [25, 64, 300]) {
      const forward = JSON.stringify({ jsonrpc: "2.0", id: 1, result: `0x${"f".repeat(digits)}` });
      proxy.tamper(async (call, forwardCall) =>
        call.method === method ? forward : await forwardCall(),
      );
      expect(await catchFault(announce())).toEqual({
        code: "chain.unreachable",
        reason: `the response to ${method} cannot be read`,
      });
    }
  }
  const error = { code: 3, message: "m".repeat(100_000), data: `0x${"ab".repeat(50_000)}` };
  proxy.tamper(async () => JSON.stringify({ jsonrpc: "2.0", id: 1, error }));
  expect(JSON.stringify(await catchFault(announce())).length).toBeLessThan(1_000);
  proxy.tamper((_, forwardCall) => forwardCall());
  await announce();
});
