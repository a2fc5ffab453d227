/** Cold starts that need an operator: without a machine that is gone, and on disks that have lost data. */

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { sha256Chain } from "../../node/src/storage/digest.ts";
import { readLog } from "../../node/src/storage/recovery.ts";
import { flipBit, listSegments } from "../node/storage/sample.ts";
import { type Counter, getJson, increment } from "../support/clients.ts";
import { useCluster } from "../support/cluster.ts";
import { patienceMs } from "../support/patience.ts";

const nodeEnvironment = { COLD_START: "majority", ACCEPT_DATA_LOSS: "" };
const cluster = useCluster({ nodeEnvironment });
const url = (position: number): string => cluster.nodes[position]?.url ?? "";

test("with COLD_START=majority, two of three members resume after an outage, and the third rejoins", async () => {
  const before = await increment(url(2), { by: 7 });
  await Promise.all([0, 1, 2].map((position) => cluster.kill(position, "SIGKILL")));
  await Promise.all([0, 1].map((position) => cluster.restart(position)));
  await cluster.waitUntilServing(60_000, [0, 1]);
  expect((await increment(url(0))).value).toBe(before.value + 1);

  await cluster.restart(2);
  await cluster.waitUntilServing(60_000);
  expect((await getJson<Counter>(`${url(2)}/counter`)).value).toBe(before.value + 1);
});

test("when both disks with the last writes are damaged, the cluster waits until the loss is accepted", async () => {
  const damaged = [0, 1];
  const dataDirs = damaged.map((position) => cluster.nodes[position]?.dataDir ?? "");
  // The intact disk must have the last increment. A read at its member does not prove that.
  const { index } = await getJson<Counter>(`${url(0)}/counter`);
  const readLastIndex = () =>
    readLog(cluster.nodes[2]?.dataDir ?? "", sha256Chain).entries.at(-1)?.index;
  await expect.poll(readLastIndex).toBeGreaterThanOrEqual(index);
  await cluster.kill(2, "SIGKILL");
  await cluster.waitUntilServing(60_000, damaged);
  const written = await increment(url(0), { by: 100 });
  await Promise.all(damaged.map((position) => cluster.kill(position, "SIGKILL")));
  for (const dataDir of dataDirs) flipBit(join(dataDir, listSegments(dataDir).at(-1) ?? ""), 60);
  await Promise.all([0, 1, 2].map((position) => cluster.restart(position)));

  const ids = await vi.waitFor(async () => {
    const health = await (await fetch(`${url(2)}/health`)).text();
    return /ACCEPT_DATA_LOSS=(\w+,\w+)/.exec(health)?.[1] ?? expect.fail(health);
  }, patienceMs);
  await vi.waitFor(async () => {
    const metrics = await (await fetch(`${url(2)}/metrics`)).text();
    expect(metrics).toContain("dstack_cluster_blocking_damaged_disks 2");
  }, patienceMs);

  nodeEnvironment.ACCEPT_DATA_LOSS = ids;
  await Promise.all(damaged.map((position) => cluster.kill(position, "SIGKILL")));
  await Promise.all(damaged.map((position) => cluster.restart(position)));
  await cluster.waitUntilServing(60_000);
  expect((await getJson<Counter>(`${url(0)}/counter`)).value).toBe(written.value - 100);
  const files = () => dataDirs.flatMap((dataDir) => readdirSync(dataDir)).join();
  await vi.waitFor(() => expect(files()).not.toContain("lost-data"), patienceMs);
});
