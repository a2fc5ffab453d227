/** A backup with 100 MB of private data is restored into a new cluster. */
import { readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import type { Cluster } from "../../../scripts/local/clusterType.ts";
import { startCluster } from "../../../scripts/local/launch.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { patience, restart, runAsRoot, startApp, waitForNewestVersion } from "./clients.ts";
import { expectPrivateData } from "./compare.ts";
import { callLocker, createAcknowledged, mark, putKey, repeat, writeEachKind } from "./writes.ts";

async function start(dataDir: string, quota: string): Promise<Cluster> {
  const cluster = await startCluster({
    dataDir,
    nodeCount: 3,
    basePort: await findBasePort(3),
    production: true,
    nodeEnvironment: {
      SERVICES: resolve("test/cluster/programs/locker.ts"),
      STORE_MEMORY_QUOTA: quota,
      CHECKPOINT_MS: "1000",
    },
  });
  onTestFinished(() => cluster.stop());
  await waitForNewestVersion(cluster);
  return cluster;
}

test("each member has all of 100 MB of private data after a restore, even one that was down", async () => {
  const folder = temporaryFolder();
  const file = join(folder, "private.backup");
  const acknowledged = createAcknowledged();
  const old = await start(join(folder, "old"), "512MiB");
  const oldApp = await startApp(old);
  await writeEachKind(oldApp, acknowledged);
  await repeat(3_500, () => putKey(oldApp, acknowledged, { bytes: 20_000 }));
  await repeat(10, () => putKey(oldApp, acknowledged, { bytes: 1_000_000 }));
  await repeat(1_000, () => callLocker(oldApp, acknowledged, "items", 20_000));
  const repeatCall = await callLocker(oldApp, acknowledged, "items");
  await runAsRoot(old, "backup", file);
  await old.stop();
  const backup = await readFile(file);
  expect(backup.length).toBeGreaterThan(100e6);
  expect(backup.includes(mark)).toBe(false);

  // The app's 80 MB are more than its default share of this quota.
  const next = await start(join(folder, "next"), "256MiB");
  await next.kill(2, "SIGTERM");
  await runAsRoot(next, "restore", file);
  await next.restart(2);
  await next.waitUntilServing(patience.timeout);
  const app = await startApp(next);
  expect(await repeatCall(app)).toEqual({ runs: 1 });
  await writeEachKind(app, acknowledged);
  await restart(next, 1, "SIGKILL");
  for (const position of next.positions()) await expectPrivateData(next, position, acknowledged);
}, 1_200_000);
