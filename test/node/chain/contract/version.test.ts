/** What a node and the commands say of contracts that they cannot work with. */
import * as AbiFunction from "ox/AbiFunction";
import { afterAll, beforeAll, expect, test } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { contractVersion, identifyContract } from "../../../../node/src/chain/contract/version.ts";
import {
  createRpcEndpoint,
  type Endpoint,
  RpcRefusal,
} from "../../../../node/src/chain/endpoints/rpc.ts";
import { membershipReader } from "../../../../scripts/contracts/membership.ts";
import { readRoster } from "../../../../scripts/operations/receipts/roster.ts";
import { faultOf } from "../../../support/faults.ts";
import { deployMembership } from "../../../support/membership.ts";
import { patienceMs } from "../../../support/patience.ts";
import { startWorld, type World } from "../nodes.ts";

let world: World;
let rpc: Endpoint;
let earlier: string;
let released: string;

beforeAll(async () => {
  world = await startWorld({ nodes: 1, genesisSize: 1 });
  rpc = createRpcEndpoint(world.anvil.url, 0, patienceMs);
  const deployment = { kmsRoot: `0x${"11".repeat(20)}`, appId: "22".repeat(20), genesisSize: 3 };
  const deployBy = async (release: "d8055840" | "e48c7c7e") =>
    (await deployMembership(world.anvil, { ...deployment, release })).contract;
  earlier = await deployBy("d8055840");
  released = await deployBy("e48c7c7e");
});
afterAll(() => world?.stop());

const whyEarlier =
  /it is of an earlier version than 1, .*: run the release that created it, or deploy/;

test("a node refuses a contract older than version 1 at startup, and says what to do", async () => {
  const reason = expect.stringMatching(whyEarlier);
  expect(await faultOf(world.chain(0, { contract: earlier }))).toMatchObject({
    code: "chain.wrongContract",
    reason,
  });
});

test("the commands refuse a contract older than version 1", async () => {
  await expect(readRoster(rpc, earlier)).rejects.toThrow(whyEarlier);
  await expect(membershipReader(rpc, earlier).tokenCount()).rejects.toThrow(whyEarlier);
});

test("a released contract without VERSION is version 1", async () => {
  expect(await contractVersion(rpc, released)).toBe(1);
  expect(await readRoster(rpc, released)).toMatchObject({ format: 1, mandate: 0 });
});

test("this version's contract is version 2", async () => {
  const { contract } = world.membership;
  expect(await contractVersion(rpc, contract)).toBe(2);
  expect(await readRoster(rpc, contract)).toMatchObject({ format: 2, contractVersion: 2 });
});

/** Answers as a contract of that version, or as one that has no such function. */
function answering(version: bigint | null): Endpoint {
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
  expect(await identifyContract(answering(3n), released)).toEqual({
    problem: expect.stringMatching(
      /^its version is 3, .* up to 2: run the release that created it/,
    ),
  });
});

test("a contract that reverts every call is not the membership contract, even without revert data", async () => {
  expect(await identifyContract(answering(null), released)).toEqual({
    problem: expect.stringMatching(/^it refuses mandate\(\): expected the address at which/),
  });
});
