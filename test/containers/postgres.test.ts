/** compose/postgres.yaml: three machines, each with node, `connect` and database, and one of them lost under load. */
import { setTimeout as pause } from "node:timers/promises";
import pg from "pg";
import { afterAll, beforeAll, expect, test } from "vitest";
import { callScript } from "../scripts/local/start/command.ts";
import { docker, openProject, type Project } from "./project.ts";

const machines = [1, 2, 3] as const;
const patience = { timeout: 180_000, interval: 250 };
let project: Project;
let password: string;

beforeAll(async () => {
  project = await openProject("compose/postgres.yaml");
  await project.compose("up", "--build", "--wait");
  password = await execInDatabase(1, "cat", "/run/secrets/postgres");
});

afterAll(() => project.remove());

test("the standbys replicate from the primary through their nodes, and the databases listen on no other address", async () => {
  const standbys = "select client_addr from pg_stat_replication where state = 'streaming'";
  await expect.poll(() => queryColumn(1, standbys), patience).toEqual(["127.0.0.1", "127.0.0.1"]);
  for (const machine of machines) {
    expect(await queryColumn(machine, "show listen_addresses")).toEqual(["127.0.0.1"]);
  }
  expect(await execInDatabase(2, "client", "psql", "-Atc", "select pg_is_in_recovery()")).toBe("f");
});

test("the primary's machine is killed under load, and no acknowledged row is missing", async () => {
  await queryColumn(1, "create table orders (n int primary key)");
  const lost = await primaryMachine();
  expect(machines).toContain(lost);
  const [survivor = 0, other = 0] = machines.filter((machine) => machine !== lost);
  const acknowledged: number[] = [];
  let next = 0;
  let isLoaded = true;
  const load = [lost, survivor, other].map(async (machine) => {
    while (isLoaded) {
      const n = next++;
      await queryColumn(machine, `insert into orders values (${n})`).then(
        () => acknowledged.push(n),
        () => pause(250),
      );
    }
  });
  try {
    await expect.poll(() => acknowledged.length, patience).toBeGreaterThan(30);
    const parts = ["machine", "node", "connect", "database", "primary"];
    await project.compose("kill", ...parts.map((part) => `${part}${lost}`));
    const firstAfter = next;
    await expect
      .poll(() => acknowledged.filter((n) => n >= firstAfter).length, patience)
      .toBeGreaterThan(10);
  } finally {
    isLoaded = false;
    await Promise.all(load);
  }
  const stored = await queryColumn(survivor, "select n from orders");
  expect(acknowledged.filter((n) => !stored.includes(n))).toEqual([]);

  // The former primary comes back as a standby, with the rows that it missed.
  await project.compose("up", "--wait");
  await expect.poll(() => standbyAndRows(lost), patience).toBe(`t|${stored.length}`);
});

test("a primary that was partitioned rejoins as a standby, and the new primary's rows are kept", async () => {
  const standbys = "select sync_state from pg_stat_replication order by 1";
  await expect.poll(() => queryColumn(1, standbys), patience).toEqual(["async", "sync"]);
  const list = () => execInDatabase(1, "patronictl", "list");
  await expect.poll(list, patience).toContain("Sync Standby");
  const lost = await primaryMachine();
  const survivor = (lost % machines.length) + 1;
  expect(await fault("partition", `node${lost}`)).toContain("(cut off)");
  const insert = "insert into orders values (-1) on conflict (n) do update set n = -1 returning n";
  await expect.poll(() => queryColumn(survivor, insert), patience).toEqual([-1]);
  const stored = await queryColumn(survivor, "select n from orders");
  await expect.poll(() => standbyAndRows(lost), patience).toMatch(/^t/);

  expect(await fault("heal")).toContain("no link is cut");
  await expect.poll(() => standbyAndRows(lost), patience).toBe(`t|${stored.length}`);
});

async function fault(...words: readonly string[]): Promise<string> {
  const options = ["--compose", project.name, "--timeout", `${patience.timeout / 1_000}`];
  const { code, output } = await callScript("fault", [...options, ...words]);
  expect(code, output).toBe(0);
  return output;
}

/** What the machine's own database says, such as `t|40`. */
function standbyAndRows(machine: number): Promise<string> {
  const local = "PGPASSWORD=$(cat /run/secrets/postgres) psql -h 127.0.0.1 -Atc";
  const count = `${local} 'select pg_is_in_recovery(), count(*) from orders'`;
  return execInDatabase(machine, "sh", "-c", count);
}

async function execInDatabase(machine: number, ...command: readonly string[]): Promise<string> {
  return (await docker(["exec", `${project.name}-database${machine}-1`, ...command])).trim();
}

/** The first column of the result, queried from here at the machine's published port. */
async function queryColumn(machine: number, text: string): Promise<readonly unknown[]> {
  const port = project.databasePorts[machine - 1];
  const client = new pg.Client({
    host: "127.0.0.1",
    port,
    user: "postgres",
    password,
    connectionTimeoutMillis: 20_000,
    query_timeout: 20_000,
  });
  // The query fails too.
  client.on("error", () => undefined);
  try {
    await client.connect();
    return (await client.query({ text, rowMode: "array" })).rows.map(([value]) => value);
  } finally {
    await client.end();
  }
}

async function primaryMachine(): Promise<number> {
  const list = await execInDatabase(1, "patronictl", "list", "--format", "tsv");
  return Number(/\tmachine(\d)\t[^\t]*\tLeader\t/.exec(list)?.[1]);
}
