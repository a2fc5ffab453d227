/** Two Patroni databases behind sidecars, with Patroni's default namespace, and its default of following the member list. */
import { describe, expect, test } from "vitest";
import { useCluster } from "../../../support/cluster.ts";
import { startDatabases, startLoad, waitUntilReplicated } from "../databaseLoad.ts";
import { findPrograms } from "../databases.ts";
import { expectHiddenFromRoot, injectFaults, patience, startSidecars } from "./sidecars.ts";

const programs = findPrograms();

describe.skipIf(typeof programs === "string")("Patroni", () => {
  const cluster = useCluster({ production: true });

  test("Patroni keeps one primary and all rows through the store's faults, and then fails over", {
    timeout: 900_000,
  }, async () => {
    if (typeof programs === "string") return expect.unreachable(programs);
    const sidecars = await startSidecars(cluster, "patroni");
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
    await injectFaults(cluster, load.more);

    await waitUntilReplicated(databases);
    const [primary, standby] = (await all[0]?.isPrimary()) ? all : all.toReversed();
    await primary?.kill();
    await expect.poll(() => standby?.isPrimary(), patience).toBe(true);
    await load.more();
    const { acknowledged, twoPrimaries } = await load.stop();
    const stored = new Set((await query("select number from orders")).split("\n").map(Number));
    expect(acknowledged.filter((number) => !stored.has(number))).toEqual([]);
    expect(twoPrimaries).toBe(0);
    await expectHiddenFromRoot(cluster);
  });
});
