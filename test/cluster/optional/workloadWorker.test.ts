/** A worker that is admitted as a workload counts as verified. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { hashPassword } from "../../../node/src/http/etcd/passwords.ts";
import { createContentClient } from "../../../scripts/optional/jobs/worker/content.ts";
import { openMarket } from "../../../scripts/optional/jobs/worker/market.ts";
import { runWorker } from "../../../scripts/optional/jobs/worker/worker.ts";
import { useCluster } from "../../support/cluster.ts";
import { program } from "../../support/commandLine.ts";
import { createWorkload, patience } from "../etcd/admitWorkload.ts";

const ROOT_PASSWORD = await hashPassword("of the measured text");
const nodeEnvironment = { ROOT_PASSWORD, CHAIN_POLL_MS: "500" };
const cluster = useCluster({ tls: true, nodeEnvironment });
const { admit, discoverWorkload } = createWorkload(cluster);

test("a worker admitted as a workload is verified by its quote, until its role is revoked", async () => {
  const { user, change } = await discoverWorkload();
  await change("--role", "worker");
  await expect.poll(admit, patience).toBe("admitted");
  const port = `${Number(new URL(cluster.nodes[0]?.url ?? "").port) + 900}`;
  const files = ["workload.pem", "workload-key.pem"].map((file) =>
    join(cluster.layout.dataDir, file),
  );
  const certificateArgs = ["--cert", files[0] ?? "", "--key", files[1] ?? ""];
  const options = [
    "--root",
    "dev",
    "--data-dir",
    cluster.layout.dataDir,
    "--port",
    port,
    ...certificateArgs,
  ];
  const tunnel = spawn(process.execPath, [program, "connect", ...options]);
  onTestFinished(() => void tunnel.kill());
  await once(tunnel.stdout, "data");

  const members = [`http://127.0.0.1:${port}`];
  const leaving = new AbortController();
  const market = await openMarket({ members, signer: `0x${"a1".repeat(32)}`, contract: null });
  const working = runWorker({
    market,
    content: createContentClient(market),
    contact: null,
    minReward: 0n,
    policy: null,
    jobsMax: null,
    programs: {},
    log: () => undefined,
    drainSignal: leaving.signal,
    abortSignal: leaving.signal,
    capabilities: {
      cpu: 1,
      memoryMb: 64,
      gpuModel: null,
      vramMb: 0,
      docker: false,
      wasm: true,
      network: false,
    },
  });
  const params = { address: market.address };
  const worker = () => market.call<object>("GET /api/v1/workers/:address", { params });
  await expect.poll(worker, patience).toMatchObject({ verified: true, verifiedBy: user });
  await change("--remove");
  await expect.poll(worker, patience).toMatchObject({ verified: false, verifiedBy: user });
  leaving.abort();
  await working;
});
