/** A new KMS root for CVMs that would not boot under it: those of Phala Cloud, and those with a newer OS image. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as Hex from "ox/Hex";
import { expect, test } from "vitest";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { openOutbox } from "../../../scripts/contracts/outbox.ts";
import type { SimulatedCvm } from "../../../scripts/local/rehearsal/cvms.ts";
import { getDeviceId } from "../../../scripts/local/rehearsal/kms.ts";
import { newerImage } from "../../../scripts/local/rehearsal/simulatedImages.ts";
import { listRotationCalls } from "../../support/kms.ts";
import { patienceMs } from "../../support/patience.ts";
import { createOperator, type Operator } from "./operator.ts";

async function rotateRoot({ rpc, kms }: Operator, image: Hex.Hex): Promise<void> {
  for (const data of listRotationCalls(image)) {
    const outbox = await openOutbox(createRpcEndpoint(rpc, 0, patienceMs));
    await outbox.send("call the KMS contract", { to: kms, data });
    await outbox.waitUntilMined(patienceMs);
  }
}

test("a member with the old CA key is left running, and is replaced once a CVM has the new key", async () => {
  const operator = await createOperator();
  const { deploy, cvms, dir, countTransactions, readGreeting } = operator;
  async function succeed(...args: readonly string[]) {
    const result = await deploy(...args);
    expect(result.code, result.stderr).toBe(0);
    return result;
  }
  const readFile = () => readFileSync(join(dir, "app-compose.json"), "utf8");
  await succeed("--members", "1", "HEALTH_FILE=/run/health/status");
  const old = cvms.all[0] as SimulatedCvm;
  const { bootCount, appCompose } = old;
  expect(appCompose).toBe(readFile());

  await rotateRoot(operator, old.image.hash);
  const allowed = await succeed();
  expect(allowed.stderr).toContain("node1 pins the KMS's earlier CA key");
  expect(allowed.stdout).toContain("pins another CA key");
  const count = await countTransactions();
  expect((await deploy("--members", "2")).stderr).toContain("a new CVM would inherit");
  expect((await deploy("--public-logs")).stderr).toContain("cannot change yet");
  expect(await countTransactions()).toBe(count);
  expect(cvms.all).toMatchObject([{ bootCount, appCompose }]);

  old.start();
  await expect.poll(() => old.bootError).toContain("key_provider_id");
  // Only the provider can do this.
  old.appCompose = readFile();
  await succeed();
  await succeed("--members", "2");
  await succeed("--remove", "node1");
  await expect
    .poll(async () => (await succeed("--prune")).stdout)
    .not.toContain("the KMS has replaced");
  expect(await readGreeting(cvms.all[1] as SimulatedCvm)).toBe("hello");
}, 600_000);

test("a member whose guest would refuse its old disk is never restarted, and the rotation ends by replacing it", async () => {
  const operator = await createOperator(2);
  const { deploy, cvms, readGreeting } = operator;
  async function succeed(...args: readonly string[]) {
    const result = await deploy(...args);
    expect(result.code, result.stderr).toBe(0);
    return result;
  }
  const devices = ["host1", "host2"].flatMap((host) => ["--device", getDeviceId(host)]);
  await succeed("--members", "1", "--os-image", newerImage.hash, ...devices);
  const old = cvms.all[0] as SimulatedCvm;
  const { bootCount } = old;

  await rotateRoot(operator, newerImage.hash);
  const refusal = "cannot change yet: the disk of node1 has keys from before a rotation";
  expect((await deploy("--public-logs")).stderr).toContain(refusal);
  const file = join(operator.dir, "node1.env");
  writeFileSync(file, readFileSync(file, "utf8").replace(/^LOG_LEVEL=.*$/m, "LOG_LEVEL=debug"));
  const grown = await succeed("--members", "2", ...devices);
  expect(grown.stderr).toContain("warning: the disk of node1");
  await succeed("--remove", "node1");
  expect(old.bootCount).toBe(bootCount);
  old.start();
  await expect.poll(() => old.bootError).toContain("root epoch 0");

  await expect
    .poll(async () => (await succeed("--prune")).stdout)
    .toContain("no longer accept keys of");
  await succeed("--public-logs");
  expect(await readGreeting(cvms.all[1] as SimulatedCvm)).toBe("hello");
}, 600_000);
