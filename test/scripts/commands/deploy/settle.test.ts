/** A deployment folder always resolves to its own contract, whatever else its account does. */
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

const makeAddress = (digits: string): Address => `0x${digits.repeat(20)}`;
const [payer, multisig] = [makeAddress("a1"), makeAddress("0f")];
let anvil: Anvil;
let kms: Kms;

beforeAll(async () => {
  anvil = await startAnvil();
  kms = await deployKms(anvil);
});
afterAll(() => anvil?.stop());

async function resolveDeployment(dir: string, by: Address | null, ...args: readonly string[]) {
  const locationArgs = [
    "--rpc",
    anvil.url,
    "--dir",
    dir,
    "--record",
    await recordPlaceholderRelease(dir, "1.0.0"),
  ];
  const options = parseDeployOptions([...locationArgs, ...args]);
  return await resolveOptions(createRpcEndpoint(anvil.url, 0, patienceMs), options, by);
}

const settings = ["--release", "1.0.0", "--gateway", "gate.example"];
const first = () => ["--kms", kms.address, ...settings, `RPC_URLS=${anvil.url}`];

/** A folder from a run that was interrupted before it sent anything. */
async function createInterruptedDeployment(
  ...args: readonly string[]
): Promise<[dir: string, deployment: Deployment]> {
  const dir = temporaryFolder();
  const { deployment } = await resolveDeployment(dir, payer, ...first(), ...args);
  await writeDeployment(dir, deployment);
  return [dir, deployment];
}

test("the owner and the contract's address stay the same, whichever account pays", async () => {
  const [dir, { contract }] = await createInterruptedDeployment("--owner", multisig);
  const again = await resolveDeployment(dir, makeAddress("a2"));
  expect(again).toMatchObject({ isDeployed: false, deployment: { contract } });
  expect(again.deployment.creation?.owner).toBe(multisig);
  expect((await createInterruptedDeployment())[1].creation?.owner).toBe(payer);
  await expect(resolveDeployment(temporaryFolder(), null, ...first())).rejects.toThrow(
    /expected --owner/,
  );
});

test("two deployment folders of one account get different contracts", async () => {
  const [[, one], [, other]] = [
    await createInterruptedDeployment(),
    await createInterruptedDeployment(),
  ];
  expect(one.contract).not.toBe(other.contract);
});

test("a deployed contract is not recreated if an RPC endpoint does not show it", async () => {
  const [dir, { creation: _, ...deployment }] = await createInterruptedDeployment();
  await writeDeployment(dir, deployment);
  await expect(resolveDeployment(dir, payer)).rejects.toThrow(
    /shows no contract at 0x\w+, where it was/,
  );
});
