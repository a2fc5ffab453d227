/** `deploy --phala` through an RPC endpoint whose responses change while it runs. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { developmentRootKey } from "../../../scripts/contracts/kms.ts";
import { fileNames } from "../../../scripts/operations/deploy/deployment.ts";
import { startRpcProxy } from "../../support/rpcProxy.ts";
import { createOperator } from "./operator.ts";

async function startProxy(rpc: string, change: (response: string, method: string) => string) {
  const { url, tamper, stop } = await startRpcProxy(rpc);
  onTestFinished(stop);
  tamper(async ({ method }, forward) => change(await forward(), method));
  return url;
}

test("a plan is refused, whichever response has a foreign KMS root and CA key", async () => {
  const { deploy, rpc } = await createOperator();
  const [rootKey, foreignKey] = [developmentRootKey(0).slice(2), developmentRootKey(7).slice(2)];
  let [count, lieAt] = [0, 0];
  const url = await startProxy(rpc, (response) => {
    if (!response.includes(rootKey)) return response;
    count += 1;
    if (count !== lieAt) return response;
    // One view returns both keys, and some reads use only the CA key.
    return response
      .replace(rootKey, foreignKey)
      .replace(/(?<=2a8648ce3d03010703420004)\w{8}/, "00000000");
  });
  expect(await deploy("--rpc", url, "--dry-run")).toMatchObject({ code: 0 });
  const readCount = count;
  expect(readCount).toBeGreaterThan(0);
  for (lieAt = 1; lieAt <= readCount; lieAt += 1) {
    count = 0;
    const { code, stderr } = await deploy("--rpc", url, "--dry-run");
    expect({ lieAt, code, stderr }).toEqual({
      lieAt,
      code: 1,
      stderr: expect.stringMatching(/KMS root|KMS's CA key/),
    });
  }
});

test("nothing is sent if gas costs more than the confirmed plan allows", async () => {
  const { deploy, rpc, dir, cvms, countTransactions } = await createOperator();
  const url = await startProxy(rpc, (response, method) => {
    const isConfirmed = existsSync(join(dir, fileNames.rootPassword));
    if (!isConfirmed || method !== "eth_gasPrice") return response;
    return response.replace(/("result":"0x\w+)"/, (_, start) => `${start}0"`);
  });
  expect((await deploy("--rpc", url)).stderr).toContain("more expensive than the plan allows");
  expect([cvms.all.length, await countTransactions()]).toEqual([0, 0]);
});
