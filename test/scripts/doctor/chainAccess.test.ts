/** What commands report about a member that has no leader. The chain is real, and the member is only its `/status`. */
import * as AbiFunction from "ox/AbiFunction";
import { afterAll, beforeAll, expect, test } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint, type Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { readRotation } from "../../../scripts/deploy/plan/appKeyRotation.ts";
import type { Address } from "../../../scripts/deploymentState/deployment.ts";
import { checkChainAccess } from "../../../scripts/doctor/chainAccess.ts";
import { checkLocalContract } from "../../../scripts/doctor/local.ts";
import { startWorld, testRegistration, type World } from "../../node/chain/nodes.ts";
import { transact } from "../../support/membership.ts";
import { patienceMs } from "../../support/patience.ts";
import { serveHttp } from "../../support/servers.ts";

let world: World;
let rpc: Endpoint;
beforeAll(async () => {
  world = await startWorld({ nodes: 1, genesisSize: 1, tokens: 0 });
  rpc = createRpcEndpoint(world.anvil.url, 0, patienceMs);
});
afterAll(() => world?.stop());

async function diagnose(chain: object) {
  const endpoint = await serveHttp((_, response) => response.end(JSON.stringify({ chain })));
  return checkChainAccess(rpc, [{ name: "node1", member: { endpoint } }], patienceMs);
}

async function mineAfterAnHour(): Promise<number> {
  await world.anvil.rpc("evm_increaseTime", [3_600]);
  await world.anvil.rpc("evm_mine");
  return Number(await world.anvil.rpc("eth_blockNumber"));
}

test("doctor reports a member whose RPC endpoint is down", async () => {
  expect(await diagnose({ block: null, problem: "connection refused" })).toMatchObject([
    { check: "node1: chain", result: "ill", found: expect.stringContaining("connection refused") },
  ]);
});

test("doctor reports a member that lacks an old block, but not one that lacks only a new block", async () => {
  const block = (await mineAfterAnHour()) - 1;
  expect(await diagnose({ block })).toEqual([]);
  await mineAfterAnHour();
  expect(await diagnose({ block })).toMatchObject([
    { check: "node1: chain", result: "ill", found: expect.stringContaining(`block ${block},`) },
  ]);
});

test("the local doctor shows the guardian and an empty wallet, and a rotation names a silent member", async () => {
  const { anvil, membership, enclaves } = world;
  const contract = membership.contract as Address;
  const { wallet, instanceId } = enclaves[0] ?? expect.unreachable();
  const [owner = "0x", guardian = "0x"] = await anvil.rpc<readonly Address[]>("eth_accounts");
  for (const data of [
    AbiFunction.encodeData(membershipAbi, "mintNodeAccess", [owner, "node1"]),
    AbiFunction.encodeData(membershipAbi, "assign", [1n, wallet.address as Address]),
    AbiFunction.encodeData(membershipAbi, "setGuardian", [guardian]),
  ])
    await transact(anvil, { from: owner, to: contract, data });
  await anvil.rpc("anvil_setBalance", [wallet.address, "0xde0b6b3a7640000"]);
  const endpoint = await serveHttp((_, response) => response.destroy());
  await (await world.chain(0)).register(1n, { ...testRegistration(0, instanceId), endpoint });

  expect(await checkLocalContract(rpc, contract, patienceMs)).toMatchObject([
    { found: expect.stringContaining(`owner ${owner}, guardian ${guardian}`) },
    { check: "private grants" },
  ]);
  await anvil.rpc("anvil_setBalance", [wallet.address, "0x0"]);
  expect(await checkLocalContract(rpc, contract, patienceMs)).toMatchObject([
    { check: "contract" },
    { check: "node1: gas", result: "ill" },
    { check: "private grants" },
  ]);
  expect((await readRotation(rpc, contract)).members).toMatchObject([
    { name: "node1", problem: expect.stringContaining("does not report") },
  ]);
});
