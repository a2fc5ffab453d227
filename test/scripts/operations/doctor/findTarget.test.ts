import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { writeDeployment } from "../../../../scripts/operations/deploy/deployment.ts";
import { findTarget } from "../../../../scripts/operations/doctor/target.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { blankDeployment } from "../../commands/deploy/samples.ts";

test("doctor takes the API keys from a present member after node1 was replaced", async () => {
  const dir = temporaryFolder();
  await writeDeployment(dir, {
    ...blankDeployment,
    chainId: 1,
    kms: `0x${"4b".repeat(20)}`,
    contract: `0x${"5f".repeat(20)}`,
    values: { RPC_URLS: "https://rpc.example/{key}" },
    members: { node2: null },
  });
  writeFileSync(join(dir, "node1.env"), "RPC_KEYS=former\n");
  writeFileSync(join(dir, "node2.env"), "RPC_KEYS=present\n");
  expect(await findTarget({ dir, dataDir: dir, selectedBy: "dir" }, {})).toMatchObject({
    config: { rpcUrls: ["https://rpc.example/present"] },
  });
});
