/** All hosts restore old disks at once. The last anchor on the chain reveals this. */

import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type Counter, getJson, increment, type Status } from "../support/clients.ts";
import { useCluster } from "../support/cluster.ts";

const cluster = useCluster({ nodeEnvironment: { CHECKPOINT_MS: "200", ANCHOR_EVERY_MS: "1000" } });
const positions = [0, 1, 2] as const;
const patience = { timeout: 60_000 };
const url = (position: number): string => cluster.nodes[position]?.url ?? "";
const disk = (position: number): string => cluster.nodes[position]?.dataDir ?? "";

type Anchored = Status & {
  readonly lastIndex: number;
  readonly anchor: { readonly index: number } | null;
  readonly waitingFor?: string;
};

test("a rollback of all disks behind the last anchor is refused, and one current disk fixes it", async () => {
  await increment(url(0), { by: 5 });
  await killAll();
  for (const position of positions) await cp(disk(position), copy("old", position), recursive);
  await startAll();
  await cluster.waitUntilServing(60_000);

  const { lastIndex } = await status(0);
  for (let count = 0; count < 20; count += 1) await increment(url(1));
  await expect.poll(anchoredIndex, patience).toBeGreaterThan(lastIndex + 20);
  await killAll();
  for (const position of positions) {
    await cp(disk(position), copy("new", position), recursive);
    await replaceDisk(position, "old");
  }
  await startAll();
  await expect.poll(refusals, patience).toHaveLength(1);
  const [refusal = ""] = await refusals();
  expect(refusal).toContain(`anchor at index ${await anchoredIndex()} `);
  const [, missing = "0"] = /(\d+) entries/.exec(refusal) ?? [];
  expect(Number(missing)).toBeGreaterThanOrEqual(20);
  for (const position of positions) await expect(increment(url(position))).rejects.toThrow("503");

  await killAll();
  await replaceDisk(1, "new");
  await startAll();
  await cluster.waitUntilServing(60_000);
  for (const position of positions) {
    expect((await getJson<Counter>(`${url(position)}/counter`)).value).toBe(25);
  }
});

const recursive = { recursive: true };
const copy = (age: "old" | "new", position: number) =>
  join(cluster.layout.dataDir, "copies", `${age}${position}`);
const killAll = () => Promise.all(positions.map((position) => cluster.kill(position, "SIGKILL")));
const startAll = () => Promise.all(positions.map((position) => cluster.restart(position)));
const status = (position: number) => getJson<Anchored>(`${url(position)}/status`);
const anchoredIndex = async () => (await status(0)).anchor?.index ?? 0;

async function replaceDisk(position: number, age: "old" | "new"): Promise<void> {
  await rm(disk(position), { recursive: true });
  await cp(copy(age, position), disk(position), recursive);
}

/** The members' messages about a rollback. One member leads, and reports it. */
async function refusals(): Promise<readonly string[]> {
  const results = await Promise.allSettled(positions.map(status));
  return results
    .flatMap((one) => (one.status === "fulfilled" ? [one.value.waitingFor ?? ""] : []))
    .filter((text) => text.includes("rollback"));
}
