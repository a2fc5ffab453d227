/** Reads a cluster's counter, and compares it with what a load was told. */
import { expect } from "vitest";
import type { Cluster } from "../../scripts/local/clusterType.ts";
import { type Counter, getJson, type Load, type Status } from "./clients.ts";
import { leaderPosition } from "./cluster.ts";

export function watchCounter(cluster: Cluster) {
  const urls = () => cluster.nodes.map(({ url }) => url);
  const url = (position: number): string => cluster.nodes[position]?.url ?? "";
  const read = (position: number) => getJson<Counter>(`${url(position)}/counter`);
  const status = (position: number) => getJson<Status>(`${url(position)}/status`);

  /** Waits until `more` calls have been acknowledged from here on. */
  async function waitForAcks(load: Load, more: number): Promise<void> {
    const target = load.acknowledged() + more;
    await expect
      .poll(() => load.acknowledged(), { timeout: 60_000 })
      .toBeGreaterThanOrEqual(target);
  }

  async function expectCount(load: Load, before: Counter): Promise<void> {
    const { acknowledged } = await load.stop();
    const values = acknowledged.map(({ value }) => value).sort((a, b) => a - b);
    const each = acknowledged.map((_, offset) => before.value + 1 + offset);
    expect(values).toEqual(each);
    const reader = await leaderPosition(cluster);
    expect((await read(reader)).value).toBe(before.value + acknowledged.length);
  }

  async function waitForCatchUp(position: number): Promise<void> {
    const leader = await status(await leaderPosition(cluster));
    await expect
      .poll(async () => (await status(position)).appliedIndex, { timeout: 60_000 })
      .toBeGreaterThanOrEqual(leader.commitIndex);
  }

  return { url, urls, read, status, waitForAcks, expectCount, waitForCatchUp };
}
