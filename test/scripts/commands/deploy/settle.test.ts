/** Finds the contract of a folder: always its own, whatever else its account does. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { parseDeployOptions } from "../../../../scripts/commands/deploy/cli.ts";
import { resolveOptions } from "../../../../scripts/commands/deploy/resolveOptions.ts";
import {
  type Address,
  type Deployment,
  writeDeployment,
} from "../../../../scripts/operations/deploy/deployment.ts";
import { recordPlaceholderRelease } from "../../../../scripts/operations/deploy/rehearse.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { deployKms, type Kms } from "../../../support/kms.ts";
import { patienceMs } from "../../../support/patience.ts";

const walletOf = (digits: string): Address => `0x${digits.repeat(20)}`;
const [payer, multisig] = [walletOf("a1"), walletOf("0f")];
let anvil: Anvil;
let kms: Kms;

beforeAll(async () => {
  anvil = await startAnvil();
  kms = await deployKms(anvil);
});
afterAll(() => anvil?.stop());

async function settled(dir: string, by: Address | null, ...args: readonly string[]) {
  const places = [
    "--rpc",
    anvil.url,
    "--dir",
    dir,
    "--record",
    await recordPlaceholderRelease(dir, "1.0.0"),
  ];
  const options = parseDeployOptions([...places, ...args]);
  return await resolveOptions(createRpcEndpoint(anvil.url, 0, patienceMs), options, by);
}

const decisions = ["--release", "1.0.0", "--gateway", "gate.example"];
const first = () => ["--kms", kms.address, ...decisions, `RPC_URLS=${anvil.url}`];

/** A folder from a run that was interrupted before it sent anything. */
async function begun(...args: readonly string[]): Promise<[dir: string, deployment: Deployment]> {
  const dir = temporaryFolder();
  const { deployment } = await settled(dir, payer, ...first(), ...args);
  await writeDeployment(dir, deployment);
  return [dir, deployment];
}

test("the owner and the contract's address stay fixed, whoever pays", async () => {
  const [dir, { contract }] = await begun("--owner", multisig);
  const again = await settled(dir, walletOf("a2"));
  expect(again).toMatchObject({ isDeployed: false, deployment: { contract } });
  expect(again.deployment.creation?.owner).toBe(multisig);
  expect((await begun())[1].creation?.owner).toBe(payer);
  await expect(settled(temporaryFolder(), null, ...first())).rejects.toThrow(/expected --owner/);
});

test("two folders of one account get different contracts", async () => {
  const [[, one], [, other]] = [await begun(), await begun()];
  expect(one.contract).not.toBe(other.contract);
});

test("a deployed contract is not recreated if an endpoint does not show it", async () => {
  const [dir, { creation: _, ...deployment }] = await begun();
  await writeDeployment(dir, deployment);
  await expect(settled(dir, payer)).rejects.toThrow(/shows no contract at 0x\w+, where it was/);
});
