/** Copies a market in memory to a real PostgreSQL. */
import { Client } from "pg";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import type { At } from "../../../../node/src/framework/service.ts";
import { copyNextBatch } from "../../../../node/src/optional/mirror/copy.ts";
import { createMirrorService } from "../../../../node/src/optional/mirror/index.ts";
import type { fields } from "../../../../node/src/optional/mirror/layout.ts";
import { createServer, findPostgres, type Server } from "../../../support/postgres.ts";
import { freePort } from "../../../support/processes.ts";
import { ann, annsAddress, bob, createMarket, creator, type Market } from "../jobs/market.ts";

const postgres = findPostgres();
let server: Server;
let market: Market;
let clients: readonly Client[];

beforeAll(async () => {
  if (typeof postgres === "string") return;
  server = createServer(postgres, await freePort());
  await server.begin();
});
afterAll(() => server?.throwAway());

beforeEach(async ({ skip }) => {
  if (typeof postgres === "string") return skip(postgres);
  await server.query("DROP SCHEMA IF EXISTS dstack_cluster CASCADE");
  clients = [0, 1].map(() => new Client({ connectionString: server.url }));
  for (const client of clients) await client.connect();
  market = createMarket();
  market.begin();
});
afterEach(async () => {
  for (const client of clients ?? []) await client.end();
});

type MirrorContext = Pick<At<typeof fields>, "read" | "changes">;
const createContext = (): MirrorContext =>
  market.cluster.at(createMirrorService(server.url), "0x", () =>
    Promise.reject(new Error("no chain")),
  );

async function copyAll(client = clients[0], at = createContext()): Promise<void> {
  if (client !== undefined) while (await copyNextBatch(client, at));
}

const select = (what: string) => server.query(`SELECT ${what}`);

test("the mirror matches the cluster's jobs, job history, workers and reputations", async () => {
  market.register(ann);
  const id = market.create({ deadline: 1_700_000_000 });
  await copyAll();
  market.call(`POST /api/v1/jobs/${id}/assign`);
  market.say(creator, `POST /api/v1/jobs/${id}/cancel`);
  await copyAll();
  expect(await select("id, status, deadline FROM dstack_cluster.jobs")).toEqual([
    { id, status: "cancelled", deadline: new Date(1_700_000_000_000) },
  ]);
  const history = market.get(`/api/v1/jobs/${id}/events`) as { event: string }[];
  const mirrored = await select("event FROM dstack_cluster.job_events ORDER BY job, nth");
  expect(mirrored).toEqual(history.map(({ event }) => ({ event })));
  const scores = "w.id, sum(r.delta)::int AS sum, w.reputation::int AS score";
  const joined =
    "FROM dstack_cluster.workers w JOIN dstack_cluster.reputation r ON r.worker = w.id";
  expect(await select(`${scores} ${joined} GROUP BY w.id`)).toEqual([
    { id: annsAddress, sum: 500, score: 500 },
  ]);
});

test("the mirror of a cluster that has read no event yet has empty tables, and still detects a lost database connection", async () => {
  market = createMarket();
  await Promise.all(clients.map((client) => copyAll(client)));
  expect(await select("id FROM dstack_cluster.jobs")).toEqual([]);
  await clients[1]?.end();
  await expect(copyAll(clients[1])).rejects.toThrow("closed");
  market.begin();
  const id = market.create();
  await copyAll();
  expect(await select("id FROM dstack_cluster.jobs")).toEqual([{ id }]);
});

test("strings and timestamps that PostgreSQL cannot represent do not block the mirror", async () => {
  market.register(ann);
  market.say(ann, "POST /api/v1/workers/register", {
    capabilities: { cpu: 1, memoryMb: 1, docker: false, wasm: true },
    contact: "a\0b \ud800 \\u0000 \\",
  });
  market.create({ deadline: Number.MAX_SAFE_INTEGER });
  await copyAll();
  expect(await select("contact FROM dstack_cluster.workers")).toEqual([
    { contact: "a\ufffdb \ufffd \\u0000 \\" },
  ]);
  expect(await select("deadline::text FROM dstack_cluster.jobs")).toEqual([
    { deadline: "infinity" },
  ]);
});

test("two members that write concurrently, one of them behind, neither duplicate nor lose rows", async () => {
  market.register(ann);
  const { changes, read } = createContext();
  const early = changes(null);
  const laggingContext: MirrorContext = {
    read,
    changes: (since) => (since === null ? early : { changes: [], reached: since, isNewest: true }),
  };
  for (let round = 0; round < 10; round += 1) {
    market.create();
    if (round === 5) market.register(bob);
    await Promise.all([
      copyAll(clients[0]),
      copyAll(clients[1], round % 2 ? createContext() : laggingContext),
    ]);
  }
  await copyAll();
  expect(
    await select("count(*)::int, count(DISTINCT id)::int AS ids FROM dstack_cluster.jobs"),
  ).toEqual([{ count: 10, ids: 10 }]);
  expect(await select("count(*)::int FROM dstack_cluster.workers")).toEqual([{ count: 2 }]);
});

test("many unrelated writes do not block the mirror", async () => {
  await copyAll();
  for (let at = 0; at < 1_001; at += 1) market.tellTime(1_000 + at);
  const id = market.create({ deadline: 3_000 });
  await copyAll();
  expect(await select("id FROM dstack_cluster.jobs")).toEqual([{ id }]);
});

test("the mirror is rebuilt if the changes since its position are compacted", async () => {
  market.create();
  await copyAll();
  await server.query("INSERT INTO dstack_cluster.jobs (id) VALUES ('j0')");
  market.create();
  const { read, changes } = createContext();
  let isForgotten = true;
  await copyAll(clients[0], {
    read,
    changes(since) {
      if (since === null) isForgotten = false;
      return isForgotten ? null : changes(since);
    },
  });
  const kept = await select("id FROM dstack_cluster.jobs ORDER BY id");
  expect(kept.map(({ id }) => id)).toEqual(["j1", "j2"]);
});

test("the mirror does not touch another cluster's tables", async () => {
  await copyAll();
  await server.query("UPDATE dstack_cluster.mirror SET cluster = '0x01'");
  await expect(copyAll()).rejects.toThrow(
    "expected another database, or that schema to be dropped",
  );
  expect(await select("cluster FROM dstack_cluster.mirror")).toEqual([{ cluster: "0x01" }]);
});

test.each([
  ["without the password leaves the copy to the others", "", null],
  ["with a wrong password reports an outage", ":wrong", expect.stringContaining("password")],
])("a member %s", async (_, password, expected) => {
  const mirror = createMirrorService(server.url.replace(":hunter2", password));
  const stop = new AbortController();
  const problem = Promise.withResolvers<string | null>();
  const context = {
    ...market.cluster.at(mirror, "0x", () => Promise.reject(new Error("no chain"))),
    signal: stop.signal,
    dependsOn: () => problem.resolve,
  };
  const running = new Map(mirror.daemons).get("copy")?.(context);
  expect(await problem.promise).toEqual(expected);
  stop.abort();
  await expect(running).rejects.toThrow("aborted");
});
