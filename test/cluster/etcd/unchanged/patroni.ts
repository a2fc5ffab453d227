/** Two Patroni databases behind sidecars, with Patroni's default namespace, and its default of following the member list. */
import { expect } from "vitest";
import type { Cluster } from "../../../../scripts/local/clusterType.ts";
import { startDatabases, startLoad, waitUntilReplicated } from "../databaseLoad.ts";
import { findPrograms } from "../databases.ts";
import { type Program, patience, startSidecars } from "./sidecars.ts";

const programs = findPrograms();
export const hasPatroni = typeof programs !== "string";

export async function startPatroni(cluster: Cluster): Promise<Program> {
  if (typeof programs === "string") return expect.unreachable(programs);
  const sidecars = await startSidecars(cluster, "patroni", 2);
  const basePort = Number(new URL(cluster.nodes[0]?.url ?? "").port);
  const databases = await startDatabases(programs, basePort, (position) => ({
    hosts: [new URL(sidecars[position]?.url ?? "").host],
    username: "patroni",
    password: "unknown to the store",
  }));
  const { all, query } = databases;
  await waitUntilReplicated(databases);
  await query("create table orders (number int primary key)");
  const load = startLoad(databases);

  /** The standby takes over with all rows, and there were never two primaries. */
  async function finish(): Promise<void> {
    await waitUntilReplicated(databases);
    const [primary, standby] = (await all[0]?.isPrimary()) ? all : all.toReversed();
    await primary?.kill();
    await expect.poll(() => standby?.isPrimary(), patience).toBe(true);
    await load.more();
    const { acknowledged, twoPrimaries } = await load.stop();
    const stored = new Set((await query("select number from orders")).split("\n").map(Number));
    expect(acknowledged.filter((number) => !stored.has(number))).toEqual([]);
    expect(twoPrimaries).toBe(0);
  }
  return { expectProgress: load.more, finish };
}
