/**
 * Updates a cluster of the last release, one node after the other, while clients write. That release's own launcher
 * starts it, so its contracts, guest agents and data are the released ones too. Its sources come from git's history.
 */

import { execFileSync, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { symlink } from "node:fs/promises";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { createClient } from "../../node/client/index.ts";
import type { flags } from "../../node/src/services/flags/index.ts";
import manifest from "../../package.json" with { type: "json" };
import type { AdaptNode } from "../../scripts/testbed/cluster/context.ts";
import type { Cluster } from "../../scripts/testbed/cluster/handle.ts";
import { startCluster } from "../../scripts/testbed/cluster/launch.ts";
import { findBasePort } from "../../scripts/testbed/cluster/ports.ts";
import { flipBit } from "../node/storage/sample.ts";
import { type Counter, getJson, increment, type Status, startLoad } from "../support/clients.ts";
import { temporaryFolder } from "../support/folders.ts";

const release = { commit: "e48c7c7e", version: "0.1.0" };
const hasHistory = spawnSync("git", ["cat-file", "-e", release.commit]).status === 0;
/** Members of both versions compare their states at each checkpoint, and a restarted one needs a snapshot. */
const nodeEnvironment = { CHECKPOINT_EVERY: "50", SNAPSHOT_EVERY: "100" };

type NodeStatus = Status & { readonly node: { readonly version: string } };

test("nodes of the last release are replaced one by one under load, and nothing is lost", async (context) => {
  context.skip(!hasHistory, `needs commit ${release.commit}, which a clone with all history has`);
  const folder = temporaryFolder();
  const startReleased = await launcherOfRelease(folder);
  const updated = new Set<number>();
  const adaptNode: AdaptNode = (number, command) =>
    updated.has(number - 1)
      ? { ...command, args: command.args.with(-1, resolve("node/src/main.ts")) }
      : command;
  const dataDir = join(folder, "cluster");
  const options = { dataDir, nodeCount: 3, basePort: await findBasePort(3), nodeEnvironment };
  const cluster = await startReleased({ ...options, adaptNode });
  onTestFinished(() => cluster.stop());
  const urls = cluster.nodes.map(({ url }) => url);
  const [first = ""] = urls;
  expect(manifest.version).not.toBe(release.version);
  const ordered = await increment(first, { key: "order-17", by: 5 });

  const increments = startLoad(urls, 3);
  const flagWrites = startFlagWrites(urls);
  async function update(position: number, disk: "intact" | "damaged" = "intact"): Promise<void> {
    const snapshot = join(cluster.nodes[position]?.dataDir ?? "", "snapshot");
    await expect.poll(() => existsSync(snapshot)).toBe(true);
    updated.add(position);
    await cluster.kill(position, "SIGTERM");
    if (disk === "damaged") flipBit(snapshot, 100);
    await cluster.restart(position);
    await cluster.waitUntilServing(120_000);
  }
  async function expectProgress(): Promise<void> {
    const [incrementsBefore, flagsBefore] = [increments.acknowledged(), flagWrites.acknowledged()];
    await expect.poll(increments.acknowledged).toBeGreaterThan(incrementsBefore + 100);
    await expect.poll(flagWrites.acknowledged).toBeGreaterThan(flagsBefore + 10);
    expect((await statusesOf(cluster)).map(({ node }) => node.version)).toEqual(
      urls.map((_, position) => (updated.has(position) ? manifest.version : release.version)),
    );
  }
  await expectProgress();
  // An old node leads a new one, then a new one leads an old one.
  const leader = await leaderOf(cluster);
  // Old members would close the channel of a new one that told them of its disk's mark.
  await update((leader + 1) % 3, "damaged");
  await expectProgress();
  await update(leader);
  await moveLeader(cluster, leader);
  await expectProgress();
  await update((leader + 2) % 3);
  await expectProgress();

  const [{ acknowledged }, flagCount] = await Promise.all([increments.stop(), flagWrites.stop()]);
  const values = acknowledged.map(({ value }) => value).toSorted((a, b) => a - b);
  expect(values).toEqual(values.map((_, offset) => ordered.value + 1 + offset));
  async function expectAllWrites(): Promise<void> {
    for (const url of urls) {
      expect((await getJson<Counter>(`${url}/counter`)).value).toBe(values.at(-1));
      expect(await getJson(`${url}/flags/rolling`)).toMatchObject({ version: flagCount });
      expect((await increment(url, { key: "order-17", by: 5 })).index).toBe(ordered.index);
    }
  }
  await expectAllWrites();

  // Today's launcher resumes the folder that the released one made.
  await cluster.stop();
  const resumed = await startCluster(options);
  onTestFinished(() => resumed.stop());
  await expectAllWrites();
}, 600_000);

/** Unpacks the release into the folder, where it runs with today's packages. */
async function launcherOfRelease(folder: string): Promise<typeof startCluster> {
  const archive = join(folder, "release.tar");
  const parts = ["package.json", "node", "scripts", "simulator"];
  execFileSync("git", ["archive", "--output", archive, release.commit, ...parts]);
  execFileSync("tar", ["-xf", archive, "-C", folder]);
  await symlink(resolve("node_modules"), join(folder, "node_modules"));
  // Loaded by Node.js itself, as it was when it was released, and not by Vitest.
  const launcher = createRequire(import.meta.url)(
    join(folder, "scripts/testbed/cluster/launch.ts"),
  );
  return (launcher as { readonly startCluster: typeof startCluster }).startCluster;
}

/** Each write names the version that it replaces, so one that is lost or applied twice has the next refused. */
function startFlagWrites(members: readonly string[]) {
  const client = createClient({ members, timeoutMs: 120_000 }).service<typeof flags>();
  let version = 0;
  let isStopping = false;
  async function write(): Promise<void> {
    while (!isStopping) {
      const body = { on: version % 2 === 0, version };
      await client.call("PUT /flags/:name", { params: { name: "rolling" }, body });
      version += 1;
    }
  }
  const writing = write();
  return {
    acknowledged: () => version,
    async stop(): Promise<number> {
      isStopping = true;
      await writing;
      return version;
    },
  };
}

function statusesOf({ nodes }: Cluster): Promise<readonly NodeStatus[]> {
  return Promise.all(nodes.map(({ url }) => getJson<NodeStatus>(`${url}/status`)));
}

function leaderOf(cluster: Cluster): Promise<number> {
  return vi.waitFor(async () => {
    const position = (await statusesOf(cluster)).findIndex(({ role }) => role === "leader");
    expect(position).not.toBe(-1);
    return position;
  }, 60_000);
}

/** Asks as `etcdctl move-leader` does. A member that has just restarted may be refused at first. */
async function moveLeader(cluster: Cluster, position: number): Promise<void> {
  const post = (to: number, call: string, body: object) =>
    fetch(`${cluster.nodes[to]?.url}/v3/maintenance/${call}`, {
      method: "POST",
      body: JSON.stringify(body),
    }).then((response) => response.json());
  await vi.waitFor(
    async () => {
      const leader = await leaderOf(cluster);
      if (leader === position) return;
      const { header } = (await post(position, "status", {})) as { header: { member_id: string } };
      const answer = await post(leader, "transfer-leadership", { targetID: header.member_id });
      expect(await leaderOf(cluster), JSON.stringify(answer)).toBe(position);
    },
    { timeout: 120_000, interval: 500 },
  );
}
