/** `rotate-app-key` on contracts without members. test/cluster/appKeyRotation.test.ts rotates a running cluster. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Address } from "../../../scripts/deploymentState/deployment.ts";
import { checkContract } from "../../../scripts/doctor/contract.ts";
import { main } from "../../../scripts/owner/rotateAppKey.ts";
import { type Anvil, startAnvil } from "../../support/anvil.ts";
import { deployMembership } from "../../support/membership.ts";
import { patienceMs } from "../../support/patience.ts";
import type { Release } from "../../support/releasedMembership.ts";

let anvil: Anvil;
beforeAll(async () => {
  anvil = await startAnvil();
});
afterAll(() => anvil?.stop());

async function deploy(release?: Release) {
  const settings = { kmsRoot: `0x${"11".repeat(20)}`, appId: "22".repeat(20), genesisSize: 3 };
  const { contract } = await deployMembership(anvil, { ...settings, release });
  const [owner = ""] = await anvil.rpc<readonly string[]>("eth_accounts");
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  return {
    rotate: (...args: readonly string[]) =>
      main([...args, "--contract", contract, "--rpc", anvil.url, "--unlocked", owner, "--yes"]),
    diagnose: async () => JSON.stringify(await checkContract(rpc, contract as Address, null, null)),
  };
}

test("rotate-app-key refuses the contract of 0.3.0, and names the way out", async () => {
  const { rotate } = await deploy("90b2704d");
  await expect(rotate("start")).rejects.toThrow(/could rotate the app's key: deploy a new one/);
});

test("doctor warns of a rotation until it is finished", async () => {
  const { rotate, diagnose } = await deploy();
  expect(await diagnose()).not.toContain("app key");
  expect(await rotate("start")).toMatchObject({ exitCode: 0 });
  expect(await diagnose()).toContain("the contract still accepts keys of epoch 0");
  expect((await rotate()).text).toContain("Run this with `finish`");

  expect(await rotate("finish")).toMatchObject({ exitCode: 0 });
  expect(await rotate()).toMatchObject({ document: { oldest: 1, current: 1 } });
  expect(await diagnose()).not.toContain("still accepts");
});
