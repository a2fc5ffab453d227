/** A deployment folder always resolves to its own contract, whatever else its account does. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { developmentAccount } from "../../../scripts/contracts/outbox.ts";
import { parseDeployOptions } from "../../../scripts/deploy/cli.ts";
import { main } from "../../../scripts/deploy/main.ts";
import { recordPlaceholderRelease } from "../../../scripts/deploy/rehearse.ts";
import { resolveOptions } from "../../../scripts/deploy/resolveOptions.ts";
import {
  type Address,
  type Deployment,
  writeDeployment,
} from "../../../scripts/deploymentState/deployment.ts";
import { computeComposeHash } from "../../../scripts/release/composeHash.ts";
import {
  readReleases,
  readTemplate,
  requireRelease,
  writeReleases,
} from "../../../scripts/release/records.ts";
import { type Anvil, startAnvil } from "../../support/anvil.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { deployKms, type Kms } from "../../support/kms.ts";
import { patienceMs } from "../../support/patience.ts";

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

function readGrace({ appCompose }: Awaited<ReturnType<typeof resolveDeployment>>) {
  return /CHAIN_GRACE_MS\W+(\d+)/.exec(appCompose.text)?.[1];
}

/** Records 0.5.0, whose template has no `CHAIN_GRACE_MS`. */
async function recordEarlierRelease(dir: string): Promise<void> {
  const record = await recordPlaceholderRelease(dir, "1.0.0");
  const release = requireRelease(await readReleases(record), "1.0.0");
  const text = Buffer.from(await readTemplate(record, "1.0.0")).toString();
  const bytes = Buffer.from(text.replace(/ +CHAIN_GRACE_MS: \S+\\n/, ""));
  writeFileSync(join(dir, "earlier.template"), bytes);
  const template = { template: "earlier.template", templateHash: computeComposeHash(bytes) };
  await writeReleases(record, [{ ...release, ...template, version: "0.5.0" }, release]);
}

test("a new cluster gets three days without the chain, unless its operator or its release says otherwise", async () => {
  const [dir] = await createInterruptedDeployment();
  expect(readGrace(await resolveDeployment(dir, payer))).toBe("259200000");
  await recordEarlierRelease(dir);
  expect(readGrace(await resolveDeployment(dir, payer, "--release", "0.5.0"))).toBeUndefined();
  const [other] = await createInterruptedDeployment("CHAIN_GRACE_MS=7200000");
  expect(readGrace(await resolveDeployment(other, payer))).toBe("7200000");
});

test("a cluster of an earlier release keeps its hour through an upgrade", async () => {
  const dir = temporaryFolder();
  await recordEarlierRelease(dir);
  const { deployment } = await resolveDeployment(dir, payer, ...first(), "--release", "0.5.0");
  expect(deployment.values).toEqual({ RPC_URLS: anvil.url });
  await writeDeployment(dir, deployment);
  expect(readGrace(await resolveDeployment(dir, payer, "--release", "1.0.0"))).toBe("3600000");
});

test.for([
  ["259200000", []],
  ["3600000", ["CHAIN_GRACE_MS=3600000"]],
] as const)(
  "a cluster keeps its grace period of %s ms if its folder is lost",
  async ([graceMs, values]) => {
    const dir = temporaryFolder();
    const record = await recordPlaceholderRelease(dir, "1.0.0");
    const { document } = await main([
      ...["--rpc", anvil.url, "--dir", dir, "--record", record, ...first(), ...values],
      ...["--os-image", kms.osImageHash, "--any-device", "--unlocked", developmentAccount, "--yes"],
    ]);
    const { contract } = document as { readonly contract: string };
    const found = await resolveDeployment(
      temporaryFolder(),
      payer,
      ...first(),
      "--contract",
      contract,
    );
    expect(readGrace(found)).toBe(graceMs);
  },
);

test("APP_OS_MISMATCH goes into the measured file, where no host can change it", async () => {
  const [dir] = await createInterruptedDeployment("APP_OS_MISMATCH=report");
  const { text } = (await resolveDeployment(dir, payer)).appCompose;
  expect(text).toMatch(/APP_OS_MISMATCH\W+report/);
  expect(JSON.parse(text).allowed_envs).not.toContain("APP_OS_MISMATCH");
});
