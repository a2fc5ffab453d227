/** Members of 0.4.0 are upgraded one after the other, while an app writes keys and calls a private service. */
import { readFile, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import type { NodeStatus } from "../../../node/src/runtime/nodeApi.ts";
import manifest from "../../../package.json" with { type: "json" };
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import type { Cluster } from "../../../scripts/local/clusterType.ts";
import { startCluster } from "../../../scripts/local/launch.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { type Build, buildRelease, currentBuild, withBuild } from "../../support/releasedBuilds.ts";
import { hasCommit } from "../../support/releasedSources.ts";
import {
  type App,
  call,
  callAsRoot,
  formatMemberOptions,
  moveLeader,
  openApp,
  patience,
  restart,
  runAsRoot,
  waitForNewestVersion,
} from "./clients.ts";
import { expectPrivateData } from "./compare.ts";
import {
  type Acknowledged,
  callLocker,
  createAcknowledged,
  mark,
  putKey,
  repeat,
  writeEachKind,
} from "./writes.ts";

const release = { commit: "0082f1d0", version: "0.4.0" };
const servicePath = resolve("test/cluster/programs/locker.ts");
const quotaBytes = 32 * 1_048_576;

type Program = { readonly build: Build; readonly service: string };

test("private data of 0.4.0 stay whole, usable and private through an upgrade under load", async (context) => {
  context.skip(
    !hasCommit(release.commit),
    "needs the release's commit, which a clone with all history has",
  );
  const folder = temporaryFolder();
  const { cluster, restartAs } = await startReleased(folder);
  const acknowledged = createAcknowledged();
  const app = await openApp(cluster, cluster.positions());
  onTestFinished(app.close);
  await writeEachKind(app, acknowledged);
  // The default share of an app is only a quarter.
  await repeat(Math.ceil((0.4 * quotaBytes) / 100_000), () =>
    putKey(app, acknowledged, { bytes: 100_000 }),
  );
  const repeatCall = await callLocker(app, acknowledged, "items");

  const load = startLoad(app, acknowledged);
  for (const position of cluster.positions()) {
    expect(await fetchRelease(cluster, position)).toBe(release.version);
    await restartAs(position, { build: currentBuild, service: servicePath });
    expect(await fetchRelease(cluster, position)).toBe(manifest.version);
    // The upgraded member follows first, and then leads.
    await load.waitForProgress();
    await moveLeader(cluster, position);
    await load.waitForProgress();
  }
  await waitForNewestVersion(cluster);
  await load.waitForProgress();
  await load.stop();

  expect(await repeatCall(app)).toEqual({ runs: 1 });
  await writeEachKind(app, acknowledged);
  await putKey(app, acknowledged, { bytes: 500_000 });
  for (const position of cluster.positions().toReversed())
    await expectPrivateData(cluster, position, acknowledged);

  await restartAs(0, { build: currentBuild, service: "" });
  await expectProtectionWithoutService(cluster, join(folder, "upgraded.backup"));
  await expectPrivateData(cluster, 1, acknowledged);
}, 1_200_000);

/** The first member leads, so that it both writes the backup and checks root's writes. */
async function expectProtectionWithoutService(cluster: Cluster, file: string): Promise<void> {
  await moveLeader(cluster, 0);
  await expect(callAsRoot(cluster, 0, "/locker/reminders")).rejects.toThrow(": 404");
  const put = (key: string) =>
    callAsRoot(cluster, 0, "/v3/kv/put", { key: btoa(key), value: btoa('"root"') });
  await put("an ordinary key");
  await runAsRoot(cluster, "backup", file, ...(await formatMemberOptions(cluster, 0)));
  const backup = await readFile(file);
  expect(backup.includes("an ordinary key")).toBe(true);
  expect.soft(backup.includes(mark), "the backup shows private data").toBe(false);
  await expect.soft(put("dstack-cluster/locker/settings/x")).rejects.toThrow("permission denied");
}

/** The release's own launcher has no production shape, so today's starts its nodes. */
async function startReleased(folder: string) {
  const build = await buildRelease(release.commit);
  const released = { build, service: join(folder, "locker.mts") };
  const source = await readFile(servicePath, "utf8");
  const framework = JSON.stringify(join(build.root, "node/src/framework/service.js"));
  await writeFile(released.service, source.replace(/"\S+\/service\.ts"/, framework));
  const programs = new Map<number, Program>();
  const cluster = await startCluster({
    dataDir: join(folder, "cluster"),
    nodeCount: 3,
    basePort: await findBasePort(3),
    production: true,
    nodeEnvironment: {
      STORE_MEMORY_QUOTA: String(quotaBytes),
      SNAPSHOT_EVERY: "300",
      CHECKPOINT_MS: "1000",
    },
    adaptNode(number, command) {
      const { build, service } = programs.get(number - 1) ?? released;
      return { ...withBuild(command, build), env: { ...command.env, SERVICES: service } };
    },
  });
  onTestFinished(() => cluster.stop());
  async function restartAs(position: number, program: Program): Promise<void> {
    programs.set(position, program);
    await restart(cluster, position, "SIGTERM");
  }
  return { cluster, restartAs };
}

async function fetchRelease({ nodes }: Cluster, position: number): Promise<string> {
  return (await call<NodeStatus>(`${nodes[position]?.url}/status`)).node.version;
}

/** Four clients write in a loop. If a call is refused, both methods reject. */
function startLoad(app: App, acknowledged: Acknowledged) {
  let isStopping = false;
  const writing = repeat(4, async () => {
    while (!isStopping) {
      await putKey(app, acknowledged, { bytes: 20 });
      await callLocker(app, acknowledged, "items", 20);
      await delay(200);
    }
  });
  const settled = Promise.allSettled([writing]);
  onTestFinished(async () => {
    isStopping = true;
    await settled;
  });
  return {
    async waitForProgress(): Promise<void> {
      const { items } = acknowledged;
      const target = items.size + 40;
      await Promise.race([writing, vi.waitUntil(() => items.size >= target, patience)]);
    },
    stop(): Promise<void> {
      isStopping = true;
      return writing;
    },
  };
}
