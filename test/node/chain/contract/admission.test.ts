import * as fc from "fast-check";
import * as AbiFunction from "ox/AbiFunction";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { readAppEpochs } from "../../../../node/src/chain/contract/appEpochs.ts";
import { createViewCalls } from "../../../../node/src/chain/contract/viewCalls.ts";
import { decodeResult } from "../../../../node/src/lib/abiDecoding.ts";
import { falsifyResult } from "../../../../scripts/local/network/lies.ts";
import { freezeHead } from "../../../support/forgedCluster.ts";
import { transact } from "../../../support/membership.ts";
import { type RpcProxy, startRpcProxy, type Tamper } from "../../../support/rpcProxy.ts";
import { startWorld, type World } from "../nodes.ts";

/** A value that the tests put on the contract's lists, and one that they never do. */
const [listed, other] = ["1d".repeat(32), "2e".repeat(32)];
const query = { composeHash: listed, deviceId: listed, osImageHash: listed };

let world: World;
let proxies: readonly RpcProxy[];
let cleanSnapshot: string;

beforeAll(async () => {
  world = await startWorld({ nodes: 1, genesisSize: 1 });
  proxies = await Promise.all([1, 2, 3].map(() => startRpcProxy(world.anvil.url)));
  cleanSnapshot = await world.anvil.rpc<string>("evm_snapshot");
});
afterEach(async () => {
  for (const proxy of proxies) proxy.tamper((_, answer) => answer());
  await world.anvil.rpc("evm_revert", [cleanSnapshot]);
  cleanSnapshot = await world.anvil.rpc<string>("evm_snapshot");
});
afterAll(async () => {
  await Promise.all([...proxies.map((proxy) => proxy.stop()), world.stop()]);
});

type OwnerCall =
  | readonly ["addComposeHash" | "removeComposeHash" | "addDevice", `0x${string}`]
  | readonly ["addOsImageHash" | "removeOsImageHash", `0x${string}`]
  | readonly ["setAllowAnyDevice" | "setRequireTcbUpToDate", boolean]
  | readonly ["setKmsRoot" | "setAppId", `0x${string}`];

async function sendAsOwner(...[name, value]: OwnerCall): Promise<void> {
  const { anvil, membership } = world;
  const [from] = await anvil.rpc<readonly string[]>("eth_accounts");
  const definition = AbiFunction.fromAbi(membershipAbi, name);
  const data = AbiFunction.encodeData(definition, [value] as never);
  const sent = { from, to: membership.contract, data };
  const hash = await anvil.rpc<string>("eth_sendTransaction", [sent]);
  await expect
    .poll(() => anvil.rpc("eth_getTransactionReceipt", [hash]))
    .toMatchObject({ status: "0x1" });
}

async function open(rpcQuorum = 1, urls: readonly string[] = [world.anvil.url]) {
  return await world.chain(0, { rpcUrls: urls, rpcQuorum });
}

test("a contract with empty allowlists admits no compose hash and no device, but any OS image", async () => {
  const { readAdmission } = await open();
  expect(await readAdmission(query)).toMatchObject({
    composeHashAllowed: false,
    deviceAllowed: false,
    osImageAllowed: true,
    osImagesRestricted: false,
    tcbUpToDateRequired: false,
  });
});

test("the app id and the KMS root are read from the contract's current state", async () => {
  const { readAdmission } = await open();
  await sendAsOwner("setAppId", `0x${"Ab".repeat(20)}`.toLowerCase() as `0x${string}`);
  await sendAsOwner("setKmsRoot", `0x${"cd".repeat(20)}`);
  const { appId, kmsRoot } = await readAdmission(query);
  expect({ appId, kmsRoot }).toEqual({
    appId: "ab".repeat(20),
    kmsRoot: `0x${"cd".repeat(20)}`,
  });
});

test("a compose hash that is removed from the list is no longer allowed", async () => {
  const { readAdmission } = await open();
  await sendAsOwner("addComposeHash", `0x${listed}`);
  expect(await readAdmission(query)).toMatchObject({ composeHashAllowed: true });
  expect(await readAdmission({ ...query, composeHash: other })).toMatchObject({
    composeHashAllowed: false,
  });
  await sendAsOwner("removeComposeHash", `0x${listed}`);
  expect(await readAdmission(query)).toMatchObject({ composeHashAllowed: false });
});

test("once OS images are allowlisted, a machine without an OS image measurement is not allowed", async () => {
  const { readAdmission } = await open();
  const unmeasured = { ...query, osImageHash: null };
  expect(await readAdmission(unmeasured)).toMatchObject({ osImageAllowed: true });
  await sendAsOwner("addOsImageHash", `0x${listed}`);
  const restricted = { osImagesRestricted: true };
  expect(await readAdmission(unmeasured)).toMatchObject({ ...restricted, osImageAllowed: false });
  expect(await readAdmission(query)).toMatchObject({ ...restricted, osImageAllowed: true });
});

test("readAdmission agrees with the contract's isAppAllowed", async () => {
  const { anvil, membership } = world;
  const isAppAllowed = AbiFunction.fromAbi(membershipAbi, "isAppAllowed");
  const one = fc.constantFrom(listed, other);
  const settings = fc.record({
    compose: fc.boolean(),
    device: fc.boolean(),
    anyDevice: fc.boolean(),
    image: fc.boolean(),
    upToDate: fc.boolean(),
  });
  const quote = fc.record({
    composeHash: one,
    deviceId: one,
    osImageHash: one,
    tcbStatus: fc.constantFrom("UpToDate", "OutOfDate"),
  });
  const property = fc.property(settings, fc.array(quote, { minLength: 1 }), async (set, all) => {
    const before = await anvil.rpc<string>("evm_snapshot");
    if (set.compose) await sendAsOwner("addComposeHash", `0x${listed}`);
    if (set.device) await sendAsOwner("addDevice", `0x${listed}`);
    if (set.image) await sendAsOwner("addOsImageHash", `0x${listed}`);
    await sendAsOwner("setAllowAnyDevice", set.anyDevice);
    await sendAsOwner("setRequireTcbUpToDate", set.upToDate);
    const { readAdmission } = await open();
    for (const { tcbStatus, ...of } of all) {
      const word = `0x${"00".repeat(32)}` as const;
      const address = `0x${"00".repeat(20)}` as const;
      const info = {
        appId: address,
        instanceId: address,
        mrAggregated: word,
        mrSystem: word,
        composeHash: hex(of.composeHash),
        deviceId: hex(of.deviceId),
        osImageHash: hex(of.osImageHash),
        tcbStatus,
        advisoryIds: [],
      };
      const call = {
        to: membership.contract,
        data: AbiFunction.encodeData(isAppAllowed, [info]),
      };
      const answer = await anvil.rpc<`0x${string}`>("eth_call", [call, "latest"]);
      const [isAllowedByContract] = decodeResult(isAppAllowed, answer) as readonly [
        boolean,
        string,
      ];
      const read = await readAdmission(of);
      const meetsTcbPolicy = !read.tcbUpToDateRequired || tcbStatus === "UpToDate";
      const checks = [
        read.composeHashAllowed,
        read.deviceAllowed,
        read.osImageAllowed,
        meetsTcbPolicy,
      ];
      expect(checks.every(Boolean)).toBe(isAllowedByContract);
    }
    await anvil.rpc("evm_revert", [before]);
  });
  await fc.assert(property, { numRuns: 40 });
});

const hex = (digits: string) => `0x${digits}` as const;

/** Claims that every compose hash is allowed. */
const allowsAll: Tamper = async (call, answer) =>
  falsifyResult("allowedComposeHashes", () => true)(call, await answer());

test("an RPC endpoint that lies about the allowlist is outvoted, and two endpoints that disagree give no result", async () => {
  const [first, second] = proxies;
  const { readAdmission } = await open(
    2,
    proxies.map(({ url }) => url),
  );
  first?.tamper(allowsAll);
  expect(await readAdmission(query)).toMatchObject({ composeHashAllowed: false });

  const two = await open(
    2,
    proxies.slice(0, 2).map(({ url }) => url),
  );
  second?.tamper((_, answer) => answer());
  await expect(two.readAdmission(query)).rejects.toMatchObject({
    fault: { code: "chain.disputed" },
  });
});

test("all admission calls to an endpoint read the same block, even if the chain grows", async () => {
  const [proxy] = proxies;
  if (proxy === undefined) throw new Error("expected an endpoint");
  const { readAdmission } = await open(1, [proxy.url]);
  await sendAsOwner("addComposeHash", `0x${listed}`);
  // The list changes after the newest block was read, and before the first call for that block.
  // All calls wait for that: while anvil mines a block, it may answer a call for the previous one from the new state.
  let changing: Promise<void> | undefined;
  proxy.tamper(async (call, answer) => {
    if (call.method === "eth_call") {
      changing ??= sendAsOwner("removeComposeHash", `0x${listed}`);
      await changing;
    }
    return await answer();
  });
  expect(await readAdmission(query)).toMatchObject({ composeHashAllowed: true });
  expect(await readAdmission(query)).toMatchObject({ composeHashAllowed: false });
});

test("reading the admission fails if the endpoint is unreachable", async () => {
  const [proxy] = proxies;
  if (proxy === undefined) throw new Error("expected an endpoint");
  const { readAdmission } = await open(1, [proxy.url]);
  proxy.tamper(() => Promise.reject(new Error("away")));
  await expect(readAdmission(query)).rejects.toMatchObject({
    fault: { code: "chain.unreachable" },
  });
});

test.each([0, 1, 2])(
  "the next routine read shows a revocation, although endpoint %i is stuck before it",
  async (stuck) => {
    await sendAsOwner("addComposeHash", `0x${listed}`);
    const chain = await open(
      2,
      proxies.map(({ url }) => url),
    );
    await chain.readAdmission(query);
    await sendAsOwner("addComposeHash", `0x${other}`);
    await chain.read(true);
    expect(chain.policyVersion()).toBe(0);

    proxies[stuck]?.tamper(await freezeHead(world.anvil.url));
    await sendAsOwner("removeComposeHash", `0x${listed}`);
    await chain.read(true);
    expect(chain.policyVersion()).toBe(1);
    expect(await chain.readAdmission(query, 60_000)).toMatchObject({ composeHashAllowed: false });
  },
);

test("a node reads the app epochs once there are several, and sees that as a change of the policy", async () => {
  const { anvil, membership } = world;
  const chain = await open();
  expect(await chain.readAdmission(query)).not.toHaveProperty("appEpochs");

  const [from] = await anvil.rpc<readonly string[]>("eth_accounts");
  const data = AbiFunction.encodeData(membershipAbi, "setAppEpochs", [1, 2]);
  await transact(anvil, { from, to: membership.contract, data });
  expect((await chain.readAdmission(query)).appEpochs).toEqual({ oldest: 1, current: 2 });
  expect(chain.policyVersion()).toBe(1);
});

test("a node refuses an endpoint that names more app epochs than the contract can allow", async () => {
  const epochs = AbiFunction.encodeResult(AbiFunction.fromAbi(membershipAbi, "appEpochs"), [0, 8]);
  const endpoint = { name: "rpc 1", call: async () => epochs };
  const calls = createViewCalls(endpoint, world.membership.contract);
  await expect(readAppEpochs(calls, "latest")).rejects.toThrow("cannot be decoded");
});
