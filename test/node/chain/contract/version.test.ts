/** The errors that a node and the commands report for unsupported contracts. */
import * as AbiFunction from "ox/AbiFunction";
import { afterAll, beforeAll, expect, test } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import {
  anchorsOneLog,
  contractRevision,
  contractVersion,
  identifyContract,
} from "../../../../node/src/chain/contract/version.ts";
import {
  createRpcEndpoint,
  type Endpoint,
  RpcRefusal,
} from "../../../../node/src/chain/endpoints/rpc.ts";
import { membershipReader } from "../../../../scripts/contracts/membership.ts";
import { readRoster } from "../../../../scripts/verify/receipts/roster.ts";
import { catchFault } from "../../../support/faults.ts";
import { deployMembership } from "../../../support/membership.ts";
import { patienceMs } from "../../../support/patience.ts";
import type { Release } from "../../../support/releasedMembership.ts";
import { startWorld, type World } from "../nodes.ts";

let world: World;
let rpc: Endpoint;
let earlier: string;
let released: string;
let revisionZero: string;
let revisionOne: string;

beforeAll(async () => {
  world = await startWorld({ nodes: 1, genesisSize: 1 });
  rpc = createRpcEndpoint(world.anvil.url, 0, patienceMs);
  const deployment = { kmsRoot: `0x${"11".repeat(20)}`, appId: "22".repeat(20), genesisSize: 3 };
  const deployRelease = async (release: Release) =>
    (await deployMembership(world.anvil, { ...deployment, release })).contract;
  earlier = await deployRelease("d8055840");
  released = await deployRelease("e48c7c7e");
  revisionZero = await deployRelease("4838b3b4");
  revisionOne = await deployRelease("90b2704d");
});
afterAll(() => world?.stop());

const tooOldMessage = /it does not implement mandate\(\)/;

test("a node refuses a contract older than version 1 at startup, and says what to do", async () => {
  const reason = expect.stringMatching(tooOldMessage);
  expect(await catchFault(world.chain(0, { contract: earlier }))).toMatchObject({
    code: "chain.wrongContract",
    reason,
  });
});

test("the commands refuse a contract older than version 1", async () => {
  await expect(readRoster(rpc, earlier)).rejects.toThrow(tooOldMessage);
  await expect(membershipReader(rpc, earlier).tokenCount()).rejects.toThrow(tooOldMessage);
});

test("a released contract without VERSION is version 1", async () => {
  expect(await contractVersion(rpc, released)).toBe(1);
  expect(await readRoster(rpc, released)).toMatchObject({ format: 1, mandate: 0 });
});

test("the current contract reports version 2", async () => {
  const { contract } = world.membership;
  expect(await contractVersion(rpc, contract)).toBe(2);
  expect(await readRoster(rpc, contract)).toMatchObject({ format: 2, contractVersion: 2 });
});

test("the current contract has revision 5, that of 0.3.0 has 1, and those of 0.1.0 and 0.2.0 have 0", async () => {
  expect(await contractRevision(rpc, world.membership.contract)).toBe(5);
  expect(await contractRevision(rpc, revisionOne)).toBe(1);
  expect(await contractRevision(rpc, released)).toBe(0);
  expect(await contractRevision(rpc, revisionZero)).toBe(0);
  expect(await contractVersion(rpc, revisionZero)).toBe(2);
});

/** An endpoint that responds like a contract of this version, or (null) like one without a VERSION function. */
function stubVersionEndpoint(version: bigint | null): Endpoint {
  const definition = AbiFunction.fromAbi(membershipAbi, "VERSION");
  return {
    name: "rpc 1",
    async call() {
      // Some endpoints pass on no data when a contract gives no reason.
      if (version === null) throw new RpcRefusal(-32_000, "execution reverted", null);
      return AbiFunction.encodeResult(definition, version);
    },
  };
}

test("a contract of a later version needs a later release", async () => {
  expect(await identifyContract(stubVersionEndpoint(3n), released)).toEqual({
    problem: expect.stringMatching(
      /^its version is 3, .* up to 2: run the release that created it/,
    ),
  });
});

test("a contract that reverts every call is not the membership contract, even without revert data", async () => {
  expect(await identifyContract(stubVersionEndpoint(null), released)).toEqual({
    problem: expect.stringMatching(
      /^it does not implement mandate\(\): expected the address at which/,
    ),
  });
});

test("an empty response does not make the current contract look like one that accepts two logs", async () => {
  const { contract } = world.membership;
  expect(await anchorsOneLog(rpc, contract)).toBe(true);
  for (const earlier of [revisionOne, revisionZero, released])
    expect(await anchorsOneLog(rpc, earlier)).toBe(false);
  const call: typeof rpc.call = async (method, ...rest) =>
    method === "eth_call" ? "0x" : await rpc.call(method, ...rest);
  await expect(anchorsOneLog({ call }, contract)).rejects.toMatchObject({
    fault: { code: "chain.unreachable" },
  });
});
