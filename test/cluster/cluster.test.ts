/** A real cluster: anvil, the simulator and three node processes, under several faults. */

import { execFile, spawnSync } from "node:child_process";
import { hash, randomBytes, randomUUID } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { expect, test, vi } from "vitest";
import { toggleValueMask } from "../../node/src/storage/storeFiles/valueMask.ts";
import { toBytes } from "../../node/src/store/bytes.ts";
import { versionAt } from "../../node/src/store/keyspace.ts";
import { decodeStore } from "../../node/src/store/snapshot.ts";
import { finish } from "../../node/src/store/steps.ts";
import { emptyFolder } from "../../scripts/lab/disks.ts";
import { flipBit } from "../node/storage/sample.ts";
import { getJson, increment, startLoad } from "../support/clients.ts";
import { leaderPosition, useCluster } from "../support/cluster.ts";
import { watchCounter } from "../support/counter.ts";
import { readManifest } from "../support/manifests.ts";
import { patienceMs } from "../support/patience.ts";

// On a slow machine the leader may change at any time, and an election may take long.
const cluster = useCluster({ nodeEnvironment: { CALL_MS_MAX: "60000" } });
const { url, urls, read, status, waitForAcks, expectCount, waitForCatchUp } = watchCounter(cluster);
const positions = [0, 1, 2] as const;
const hasEtcdctl = spawnSync("etcdctl", ["version"]).status === 0;
/** More than the log of one snapshot, and more than a member caches. */
const large = Array.from({ length: 72 }, (_, number) => ({
  key: `large/${String(number).padStart(2, "0")}`,
  value: randomBytes(250_000),
}));
/** The first of them, which are in files of the snapshot. A range of them has 6 MB. */
const inRange = large.slice(0, 24);
const rangeEnd = "large/24";

test("the cluster accepts writes while the chain is stopped, and reports the outage", async () => {
  const before = await read(0);
  await cluster.stopChain();
  const load = startLoad(urls(), 4);
  await waitForAcks(load, 200);
  await expectCount(load, before);
  type Seen = { readonly chain: { readonly problem?: string } };
  const problem = async () => (await getJson<Seen>(`${url(0)}/status`)).chain.problem;
  await expect.poll(problem).toMatch(/^the chain cannot be reached: rpc 1 .*ECONNREFUSED/);
  await cluster.startChain();
  await expect.poll(problem, { timeout: 60_000 }).toBeUndefined();
});

test("SIGHUP does not stop a node", async () => {
  const before = await status(0);
  await cluster.kill(0, "SIGHUP");
  expect((await status(0)).node.bootKey).toBe(before.node.bootKey);
});

test("a follower that was stopped for 10 s catches up", async () => {
  const before = await read(0);
  const leader = await leaderPosition(cluster);
  const follower = positions.find((position) => position !== leader) ?? 0;
  const others = urls().filter((_, position) => position !== follower);
  await cluster.kill(follower, "SIGSTOP");
  const load = startLoad(others, 4);
  // In real time, because this scenario is about a process that is stopped for so long.
  const stopped = sleep(10_000);
  await waitForAcks(load, 2_000);
  await load.slowDuring(stopped);
  await cluster.kill(follower, "SIGCONT");
  await expectCount(load, before);
  await waitForCatchUp(follower);
});

test("large values are stored in files, which every member's snapshot lists", async () => {
  for (const { key, value } of large) {
    const body = { key: btoa(key), value: value.toString("base64") };
    // A put may fail while the leader changes, and can be repeated.
    await expect.poll(() => post(0, "put", body)).toHaveProperty("header");
  }
  for (const position of positions) {
    await expect.poll(() => readManifest(getDataDir(position))?.values.length).toBeGreaterThan(0);
  }
});

test("the counter keeps its value when all three members restart", async () => {
  const before = await read(0);
  await Promise.all(positions.map((position) => cluster.kill(position, "SIGKILL")));
  await Promise.all(positions.map((position) => cluster.restart(position)));
  await cluster.waitUntilServing(60_000);
  for (const position of positions) expect((await read(position)).value).toBe(before.value);
  expect((await increment(url(2), { key: randomUUID() })).value).toBe(before.value + 1);
});

test("a member with an empty disk fetches the files of the leader's snapshot", async () => {
  // Since the restart, every member's log begins at its snapshot.
  const follower = await restartFollower(emptyFolder);
  const fetched = await readMetric(follower, "snapshot_fetched_bytes_total");
  expect(fetched).toBeGreaterThan(inRange.length * 250_000);
  await expectLargeValues(follower);
});

test.for([
  ["has a flipped bit", (file: string, offset: number) => flipBit(file, offset)],
  ["is deleted", (file: string) => rmSync(file)],
] as const)("a value file that %s is repaired from the other members", async ([, damage]) => {
  const { key, value: plain } = large[0] ?? expect.fail();
  const proof = () => getJson<{ held: { salt: string } }>(`${url(0)}/proof?key=${key}`);
  const { held } = await vi.waitFor(proof, patienceMs);
  const salt = Buffer.from(held.salt.replace(/^0x/, ""), "hex");
  const value = Buffer.from(toggleValueMask(Buffer.concat([salt, plain]))).subarray(salt.length);
  let [file, offset] = ["", -1];
  const follower = await restartFollower(async (disk) => {
    const files = (readManifest(disk)?.values ?? []).map(({ name }) => join(disk, name));
    file = files.findLast((each) => readFileSync(each).includes(value)) ?? expect.fail();
    offset = readFileSync(file).lastIndexOf(value);
    damage(file, offset);
  });
  // No client has to ask for the value.
  await expect.poll(() => readFileSync(file).indexOf(value, offset)).toBe(offset);
  await expect.poll(() => readMetric(follower, "values_repaired_total")).toBeGreaterThan(0);
  expect(await readMetric(follower, "values_damaged_total")).toBeGreaterThan(0);
  expect(await readMetric(follower, "values_unavailable")).toBe(0);
  await expectLargeValues(follower);
});

test.skipIf(!hasEtcdctl)(
  "etcdctl can get a range and save a snapshot when the values are stored in files",
  async () => {
    const range = await etcdctl("get", "large/", rangeEnd, "--write-out=json");
    expectRange(JSON.parse(range));

    const file = join(cluster.layout.dataDir, "copy.db");
    await etcdctl("snapshot", "save", file);
    const saved = readFileSync(file);
    const padded = saved.subarray(0, -32);
    expect(saved.subarray(-32)).toEqual(hash("sha256", padded, "buffer"));
    // The state ends in the counter's digits and one zero. More zeros fill the last sector.
    const state = padded.subarray(0, padded.findLastIndex((byte) => byte !== 0) + 2);
    const { data } = finish(decodeStore(state)) ?? expect.fail();
    const wrong = large.filter(
      ({ key, value }) =>
        versionAt(data, toBytes(key), data.revision)?.value !== value.toString("latin1"),
    );
    expect(wrong.map(({ key }) => key)).toEqual([]);
  },
);

const getDataDir = (position: number): string => cluster.nodes[position]?.dataDir ?? "";

/** @returns the follower's position, once it has caught up */
async function restartFollower(change: (disk: string) => Promise<void>): Promise<number> {
  const follower = ((await leaderPosition(cluster)) + 1) % positions.length;
  await cluster.kill(follower, "SIGKILL");
  await change(getDataDir(follower));
  await cluster.restart(follower);
  await cluster.waitUntilServing(60_000);
  await waitForCatchUp(follower);
  return follower;
}

type Range = { readonly kvs?: readonly { readonly key: string; readonly value: string }[] };

async function post(position: number, call: "put" | "range", body: object): Promise<Range> {
  const request = { method: "POST", body: JSON.stringify(body) };
  return (await (await fetch(`${url(position)}/v3/kv/${call}`, request)).json()) as Range;
}

async function etcdctl(...args: readonly string[]): Promise<string> {
  const all = [`--endpoints=${new URL(url(0)).host}`, "--command-timeout=120s", ...args];
  const options = { env: { ...process.env, ETCDCTL_API: "3" }, maxBuffer: 32 * 1_024 * 1_024 };
  return (await promisify(execFile)("etcdctl", all, options)).stdout;
}

/** Reads the member's own copy, through the JSON gateway. */
async function expectLargeValues(position: number): Promise<void> {
  const range = { key: btoa("large/"), range_end: btoa(rangeEnd), serializable: true };
  expectRange(await post(position, "range", range));
}

/** Compares hashes, so that a failure does not print megabytes. */
function expectRange({ kvs = [] }: Range): void {
  expect(kvs.map(({ key, value }) => [atob(key), hash("sha256", value)])).toEqual(
    inRange.map(({ key, value }) => [key, hash("sha256", value.toString("base64"))]),
  );
}

async function readMetric(position: number, name: string): Promise<number> {
  const metrics = await (await fetch(`${url(position)}/metrics`)).text();
  return Number(new RegExp(`^dstack_cluster_${name} (\\S+)`, "m").exec(metrics)?.[1]);
}
