/** A new KMS root on the simulated Phala Cloud, whose CVMs pin the root's CA key. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import { expect, test } from "vitest";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { developmentKmsAbi as abi } from "../../../scripts/contracts/developmentKms.ts";
import { developmentCaKey, developmentRootKey } from "../../../scripts/contracts/kms.ts";
import { openOutbox } from "../../../scripts/contracts/outbox.ts";
import type { SimulatedCvm } from "../../../scripts/local/rehearsal/cvms.ts";
import { patienceMs } from "../../support/patience.ts";
import { createOperator, type Operator } from "./operator.ts";

async function rotateRoot({ rpc, kms }: Operator, image: Hex.Hex): Promise<void> {
  for (const data of [
    AbiFunction.encodeData(abi, "registerRootEpoch", [
      developmentCaKey(1),
      developmentRootKey(1),
      "",
    ]),
    AbiFunction.encodeData(abi, "activateRootEpoch", [1n, Hex.padLeft("0x", 32)]),
    AbiFunction.encodeData(abi, "addOsImageHash", [image]),
  ]) {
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
