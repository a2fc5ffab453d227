import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { writeDeployment } from "../../../scripts/deploymentState/deployment.ts";
import { findTarget } from "../../../scripts/doctor/target.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { blankDeployment } from "../deploy/samples.ts";

async function createFolder(): Promise<string> {
  const dir = temporaryFolder();
  await writeDeployment(dir, {
    ...blankDeployment,
    chainId: 1,
    kms: `0x${"4b".repeat(20)}`,
    contract: `0x${"5f".repeat(20)}`,
    values: { RPC_URLS: "https://rpc.example/{key}" },
    members: { node2: null },
  });
  return dir;
}

test("doctor takes the API keys from the environment in a checkout without .env files", async () => {
  const dir = await createFolder();
  const options = { dir, dataDir: dir, selectedBy: "dir" } as const;
  expect(await findTarget(options, { RPC_KEYS: "holder" })).toMatchObject({
    config: { rpcUrls: ["https://rpc.example/holder"] },
  });
  await expect(findTarget(options, {})).rejects.toThrow("node2.env or the environment");
});

test("doctor takes the API keys from a present member after node1 was replaced", async () => {
  const dir = await createFolder();
  writeFileSync(join(dir, "node1.env"), "RPC_KEYS=former\n");
  writeFileSync(join(dir, "node2.env"), "RPC_KEYS=present\n");
  expect(
    await findTarget({ dir, dataDir: dir, selectedBy: "dir" }, { RPC_KEYS: "other" }),
  ).toMatchObject({
    config: { rpcUrls: ["https://rpc.example/present"] },
  });
});
