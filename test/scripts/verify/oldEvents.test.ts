/** What nodes and commands find out about contracts whose events and early state a provider no longer serves. */
import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { createGrantPublisher } from "../../../node/src/chain/contract/grantPublisher.ts";
import { createRpcEndpoint, type Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { encodeMint } from "../../../scripts/contracts/tokens.ts";
import type { Address } from "../../../scripts/deploymentState/deployment.ts";
import { listAllowedEntries } from "../../../scripts/deploymentState/membership.ts";
import { readTokenNames } from "../../../scripts/lib/memberNames.ts";
import type { Cluster } from "../../../scripts/move/cluster.ts";
import { requireNewerTarget } from "../../../scripts/move/direction.ts";
import { readContractFacts } from "../../../scripts/verify/audit/readContractFacts.ts";
import { type Anvil, startAnvil } from "../../support/anvil.ts";
import { blocksOutOfReach, startFreeProvider } from "../../support/freeProvider.ts";
import { deployMembership, transact } from "../../support/membership.ts";
import { patienceMs } from "../../support/patience.ts";
import type { Release } from "../../support/releasedMembership.ts";

const [hidden, removed, image, device] = [
  Hex.padLeft("0xc1"),
  Hex.padLeft("0xc2"),
  Hex.padLeft("0x0b"),
  Hex.padLeft("0xd1"),
];
let anvil: Anvil;
let released: Address;
let current: Address;
let newer: Address;

async function deploy(release?: Release): Promise<Address> {
  const [owner = ""] = await anvil.rpc<readonly string[]>("eth_accounts");
  const { contract } = await deployMembership(anvil, {
    kmsRoot: owner,
    appId: owner,
    genesisSize: 3,
    release,
  });
  const send = (data: string) => transact(anvil, { from: owner, to: contract, data });
  await send(encodeMint(owner, "node1"));
  for (const [name, entry] of [
    ["addComposeHash", removed],
    ["addComposeHash", hidden],
    ["removeComposeHash", removed],
    ["addOsImageHash", image],
    ["addDevice", device],
  ] as const)
    await send(AbiFunction.encodeData(membershipAbi, name, [entry]));
  return contract as Address;
}

beforeAll(async () => {
  anvil = await startAnvil();
  [released, current, newer] = [await deploy("0082f1d0"), await deploy(), await deploy()];
  await anvil.rpc("anvil_mine", [blocksOutOfReach]);
});
afterAll(() => anvil?.stop());

async function openLimited(): Promise<Endpoint> {
  return createRpcEndpoint((await startFreeProvider(anvil.url)).url, 0, patienceMs);
}

function readFacts(contract: Address, ...endpoints: readonly Endpoint[]) {
  return readContractFacts(endpoints, {
    contract,
    kms: undefined,
    composeHashes: [],
    osImages: [],
  });
}

test("all allowed entries are found without a log query", async () => {
  const rpc = await openLimited();
  const call = vi.fn(rpc.call);
  expect(await readFacts(current, { ...rpc, call })).toMatchObject({
    composeHashes: [hidden],
    hasAllComposeHashes: true,
    knownOsImages: [],
    otherOsImages: [image],
  });
  expect(call.mock.calls.map(([method]) => method)).not.toContain("eth_getLogs");
  expect(await listAllowedEntries(rpc, current)).toEqual({
    composeHashes: [hidden],
    devices: [device],
    osImages: [image],
  });
});

test("the hashes of a contract of 0.4.0 are not complete", async () => {
  const limited = await openLimited();
  expect(await listAllowedEntries(limited, released)).toBeNull();
  expect(await readFacts(released, limited)).toMatchObject({
    composeHashes: [],
    hasAllComposeHashes: false,
  });
});

test("the name of an old token is found", async () => {
  for (const contract of [released, current])
    expect((await readTokenNames(await openLimited(), contract, [1n])).get(1n)).toBe("node1");
});

test("a move to an older contract is refused", async () => {
  const rpc = await openLimited();
  const open = (contract: string) => ({ rpc, contract, version: 2, url: contract }) as Cluster;
  for (const older of [released, current]) {
    await requireNewerTarget(open(older), open(newer), true);
    await expect(requireNewerTarget(open(newer), open(older), true)).rejects.toThrow("is older");
  }
});

test("a move is refused if the contracts do not show which is newer, or their age cannot be read", async () => {
  const rpc = await openLimited();
  const open = (contract: string, call = rpc.call) =>
    ({ rpc: { ...rpc, call }, contract, version: 2, url: contract }) as Cluster;
  await expect(
    requireNewerTarget(open(await deploy("0082f1d0")), open(released), true),
  ).rejects.toThrow("cannot show that it is newer");
  const selector = AbiFunction.encodeData(membershipAbi, "creationBlock");
  const failing: Endpoint["call"] = (method, params) =>
    JSON.stringify(params).includes(selector)
      ? Promise.reject(new Error("the endpoint is down"))
      : rpc.call(method, params);
  await expect(requireNewerTarget(open(newer), open(current, failing), true)).rejects.toThrow(
    "the chain cannot be reached",
  );
});

test("a grant is not sent to a contract of 0.4.0, and a receipt alone does not make it published", async () => {
  const options = {
    endpoints: [await openLimited()],
    quorum: 1,
    confirmations: 1,
    send: vi.fn(async () => undefined),
  };
  const user = `${"a1".repeat(20)}/${hidden.slice(2)}`;
  await createGrantPublisher({ ...options, contract: released })(user);
  expect(options.send).not.toHaveBeenCalled();
  await expect(createGrantPublisher({ ...options, contract: current })(user)).rejects.toThrow(
    "too few endpoints",
  );
  expect(options.send).toHaveBeenCalledOnce();
});

test.each([
  [undefined, undefined],
  ["d88a4d09", "race"],
  ["4838b3b4", "race"],
  ["e48c7c7e", "any-fork"],
] as const)(
  "the contract of the release %s has this gap in its anchors: %s",
  async (release, expected) => {
    const facts = await readFacts(await deploy(release), await openLimited());
    expect(facts.anchorGap).toBe(expected);
  },
);

test("an audit finds a pending owner, and knows which contract can declare a recovery", async () => {
  const [from = "", next = "0x"] = await anvil.rpc<readonly Address[]>("eth_accounts");
  const contract = await deploy();
  const rpc = await openLimited();
  expect(await readFacts(contract, rpc)).toMatchObject({ pendingOwner: null, canRecover: true });
  expect(await readFacts(released, rpc)).not.toHaveProperty("canRecover");
  const data = AbiFunction.encodeData(membershipAbi, "transferOwnership", [next]);
  await transact(anvil, { from, to: contract, data });
  expect((await readFacts(contract, rpc)).pendingOwner).toEqual({ kind: "account", address: next });
});
