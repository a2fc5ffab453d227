import { expect, onTestFinished, test, vi } from "vitest";
import { writeDeployment } from "../../../scripts/deploymentState/deployment.ts";
import { type LogOptions, openLog } from "../../../scripts/logs/openLog.ts";
import { temporaryFolder } from "../../support/folders.ts";

const address = `0x${"11".repeat(20)}` as const;

test.each([
  ["", "RPC_KEYS is not set: expected 2"],
  ["one", "RPC_KEYS is not valid, or has too few keys: expected 2"],
])("RPC_KEYS=%s is refused with the reason: %s", async (keys, reason) => {
  vi.stubEnv("RPC_KEYS", keys);
  onTestFinished(() => void vi.unstubAllEnvs());
  const dir = temporaryFolder();
  await writeDeployment(dir, {
    chainId: 1,
    kms: address,
    contract: address,
    release: "1.0.0",
    values: { RPC_URLS: "http://127.0.0.1:1/{key},http://127.0.0.1:2/{key}" },
    gateway: null,
    devices: "any",
    osImages: [],
    composeHashes: [],
    members: {},
    instances: {},
    jobBook: false,
    founder: null,
    contracts: {},
    lost: [],
  });
  const options: Partial<LogOptions> = { member: "node1", dir, selectedBy: "dir", rpc: [] };
  await expect(openLog(options as LogOptions)).rejects.toThrow(reason);
});
