/** The requests of a node's start, and of the members that verify it. Each costs a round trip to the endpoint. */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import type { Admission } from "../../../node/src/runtime/attestation.ts";
import { type RpcProxy, startRpcProxy } from "../../support/rpcProxy.ts";
import { startWorld, type World } from "./nodes.ts";

let world: World;
beforeAll(async () => {
  world = await startWorld({ nodes: 1, genesisSize: 1 });
});
afterAll(() => world.stop());

async function startProxy(): Promise<RpcProxy> {
  const proxy = await startRpcProxy(world.anvil.url);
  onTestFinished(proxy.stop);
  return proxy;
}

/** Opens the chain, and returns it with a function that counts the requests of some work. */
async function open() {
  const proxy = await startProxy();
  const chain = await world.chain(0, { rpcUrls: [proxy.url] });
  async function countRequests(work: () => Promise<unknown>): Promise<number> {
    const before = proxy.calls.length;
    await work();
    return proxy.calls.length - before;
  }
  return { chain, proxy, countRequests };
}

function toMachine(device: string) {
  const hash = "1d".repeat(32);
  return { composeHash: hash, deviceId: device.repeat(32), osImageHash: hash };
}

test("a node identifies the contract, and reads its state and allowlists, in two round trips", async () => {
  const proxy = await startProxy();
  let gate = Promise.withResolvers<void>();
  proxy.tamper((_, answer) => gate.promise.then(answer));
  let admission: Promise<Admission> | undefined;
  const opening = world.chain(0, {
    rpcUrls: [proxy.url],
    callTimeoutMs: 600_000,
    onFirstAttempt(readAdmission) {
      admission = readAdmission(toMachine("01"));
    },
  });
  for (const requestsSoFar of [4, 5]) {
    await expect.poll(() => proxy.calls.length).toBe(requestsSoFar);
    gate.resolve();
    gate = Promise.withResolvers();
  }
  await opening;
  expect(await admission).toMatchObject({ deviceAllowed: false });
  expect(proxy.calls).toHaveLength(5);
});

test("the allowlists are read once for each block, in one call for all machines", async () => {
  const { chain, countRequests } = await open();
  const readAll = () =>
    Promise.all(["01", "02", "03"].map((device) => chain.readAdmission(toMachine(device))));
  expect(await countRequests(readAll)).toBe(2);
  expect(await countRequests(readAll)).toBe(1);
  await world.anvil.rpc("evm_mine");
  expect(await countRequests(readAll)).toBe(2);
});

test("a failed read of the allowlists is repeated at the same block", async () => {
  const { chain, proxy } = await open();
  const nonsense = JSON.stringify({ jsonrpc: "2.0", id: 1, result: "0x01" });
  proxy.tamper(async ({ method }, answer) => (method === "eth_call" ? nonsense : answer()));
  await expect(chain.readAdmission(toMachine("01"))).rejects.toThrow("cannot be decoded");
  proxy.tamper((_, answer) => answer());
  await expect.poll(() => chain.readAdmission(toMachine("01"))).toHaveProperty("appId");
});

test("simultaneous reads of the contract's state share their requests", async () => {
  const { chain, countRequests } = await open();
  await world.register(0);
  const readAll = () => Promise.all([1, 2, 3].map(chain.readRegistrationStatus));
  expect(await countRequests(readAll)).toBe(2);
});
