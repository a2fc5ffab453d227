/** Patroni and PostgreSQL from Debian's packages, which keep their leader's lock in this cluster. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { findBasePort } from "../../../scripts/target/ports.ts";
import { startFaultCluster } from "../../scripts/commands/fault/faultCluster.ts";
import { createDatabases, type Databases, findPrograms, type Programs } from "./databases.ts";

const programs = findPrograms();
const patience = { timeout: 90_000, interval: 200 };
const patroni = { username: "patroni", password: "of the databases" };
/** Above the ports of nodes, their links and clones, and below the chain's. */
const databasePorts = 450;

test("a Patroni database fails over, has only one primary, and loses no writes", async ({
  skip,
}) => {
  if (typeof programs === "string") return skip(programs);
  const basePort = await findBasePort(3);
  const { fault } = await startFaultCluster(basePort, "--faults");
  await enablePermissions(`http://127.0.0.1:${basePort}`);
  const databases = await startDatabases(programs, basePort);
  const { all, query } = databases;
  await waitUntilReplicated(databases);
  await query("create table orders (number int primary key)");
  const load = startLoad(databases);
  const primary = async () => {
    const isPrimary = await Promise.all(all.map((each) => each.isPrimary()));
    return all[isPrimary.indexOf(true)];
  };

  await fault("kill", "leader");
  await load.more();
  await fault("heal");

  const first = await primary();
  await first?.kill();
  await expect
    .poll(async () => (await primary())?.name ?? first?.name, patience)
    .not.toBe(first?.name);
  await load.more();
  first?.start();
  await waitUntilReplicated(databases);

  await fault("partition", "leader");
  await load.more();
  const second = await primary();
  expect(second).not.toBe(first);
  await second?.kill();
  await expect.poll(async () => (await primary())?.name, patience).toBe(first?.name);
  await load.more();

  const { acknowledged, twoPrimaries } = await load.stop();
  const stored = new Set((await query("select number from orders")).split("\n").map(Number));
  expect(acknowledged.filter((number) => !stored.has(number))).toEqual([]);
  expect(twoPrimaries).toBe(0);
  // Each promotion begins a timeline. There were two, because two primaries ended.
  expect(await query("select left(pg_walfile_name(pg_current_wal_lsn()), 8)")).toBe("00000003");
});

/** Permissions as in a CVM: Patroni may do only what it needs. */
async function enablePermissions(url: string): Promise<void> {
  const call = async (path: string, request: object) => {
    const body = JSON.stringify(request);
    const response = await fetch(`${url}/v3/auth/${path}`, { method: "POST", body });
    expect(response.status, await response.text()).toBe(200);
  };
  const { username: name, password } = patroni;
  const [key, range_end] = ["/service/", "/service0"].map((text) => btoa(text));
  await call("role/add", { name });
  await call("role/grant", { name, perm: { permType: "READWRITE", key, range_end } });
  await call("user/add", { name, password });
  await call("user/grant", { user: name, role: name });
  await call("user/add", { name: "root", password: "of the store" });
  await call("user/grant", { user: "root", role: "root" });
  await call("enable", {});
}

async function startDatabases(found: Programs, basePort: number): Promise<Databases> {
  const folder = await mkdtemp(join(tmpdir(), "dstack-patroni-"));
  const hosts = [0, 1, 2].map((position) => `127.0.0.1:${basePort + position}`);
  const options = { basePort: basePort + databasePorts, members: { hosts, ...patroni } };
  const databases = createDatabases(found, folder, options);
  onTestFinished(async ({ task }) => {
    for (const { name, kill, log } of databases.all) {
      await kill();
      if (task.result?.state === "fail") console.error(`${name}:\n${log().slice(-4_000)}`);
    }
    await rm(folder, { recursive: true, force: true });
  });
  for (const each of databases.all) each.start();
  return databases;
}

/** Waits until one of them is the primary, and the other may take over. */
async function waitUntilReplicated({ all }: Databases): Promise<void> {
  const standbys = async () => {
    const canTakeOver = await Promise.all(all.map((each) => each.mayTakeOver()));
    return canTakeOver.filter(Boolean).length;
  };
  await expect.poll(standbys, patience).toBe(1);
}

/** Writes one order after another, and constantly checks for a second primary. */
function startLoad({ all }: Databases) {
  const acknowledged: number[] = [];
  let twoPrimaries = 0;
  let isStopping = false;

  async function write(): Promise<void> {
    let failures = 0;
    for (let number = 1; !isStopping; number += 1) {
      try {
        // After each failure the other database is tried.
        await all[failures % all.length]?.ask(`insert into orders values (${number})`);
        acknowledged.push(number);
        await pause(10);
      } catch {
        failures += 1;
        await pause(50);
      }
    }
  }
  async function watch(): Promise<void> {
    const [one, other] = all;
    while (!isStopping) {
      // If one says that it is the primary both before and after the other does, both were at the same time.
      const isTwice = (await one?.isPrimary()) && (await other?.isPrimary());
      if (isTwice && (await one?.isPrimary())) twoPrimaries += 1;
      await pause(50);
    }
  }
  const running = [write(), watch()];
  onTestFinished(() => {
    isStopping = true;
  });
  return {
    /** Resolves once the database has accepted some more writes. */
    async more(): Promise<void> {
      const before = acknowledged.length;
      await expect.poll(() => acknowledged.length, patience).toBeGreaterThan(before + 20);
    },
    async stop() {
      isStopping = true;
      await Promise.all(running);
      return { acknowledged, twoPrimaries };
    },
  };
}
