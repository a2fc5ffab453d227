/** Runs the Patroni databases for one test, and writes to them. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect, onTestFinished } from "vitest";
import { createDatabases, type Databases, type Members, type Programs } from "./databases.ts";

const patience = { timeout: 90_000, interval: 200 };
/** Above the ports of nodes, their links and clones, and below the chain's. */
const databasePorts = 452;

/** @param basePort the cluster's */
export async function startDatabases(
  found: Programs,
  basePort: number,
  getMembers: (position: number) => Members,
): Promise<Databases> {
  const folder = await mkdtemp(join(tmpdir(), "dstack-patroni-"));
  const options = { basePort: basePort + databasePorts, getMembers };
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
export async function waitUntilReplicated({ all }: Databases): Promise<void> {
  const standbys = async () => {
    const canTakeOver = await Promise.all(all.map((each) => each.mayTakeOver()));
    return canTakeOver.filter(Boolean).length;
  };
  await expect.poll(standbys, patience).toBe(1);
}

/** Writes one order after another, and constantly checks for a second primary. */
export function startLoad({ all }: Databases) {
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
        await pause(25);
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
