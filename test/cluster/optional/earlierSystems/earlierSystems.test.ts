/**
 * The features of the five systems whose clients this cluster serves. A row calls one member as such a client would,
 * and looks for the effect at another member, on a chain or in the database.
 */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { resolveAlias } from "../../../../node/src/framework/alias.ts";
import { aliases } from "../../../../node/src/services/registry.ts";
import { canteen } from "./canteen.ts";
import { distributedCounter } from "./distributedCounter.ts";
import {
  call,
  cluster,
  expectEventually,
  getUrl,
  having,
  logDir,
  read,
  sendRequest,
  signed,
  soon,
  startFixture,
  stopFixture,
  third,
} from "./fixture.ts";
import { fogCompute } from "./fogCompute.ts";
import { buttons, underPrefix } from "./fogPanel.ts";
import { lamda } from "./lamda.ts";
import { isLate } from "./row.ts";
import { creator, doneJob, listen, newKey, silentWorker, withPermissions } from "./scenarios.ts";
import { closeAdapters, openClient } from "./unchanged.ts";
import { veriframe } from "./veriframe.ts";

const systems = [
  { system: "Canteen", rows: canteen },
  { system: "Lamda", rows: lamda },
  { system: "Fog Compute", rows: fogCompute },
  { system: "VeriFrame", rows: veriframe },
  { system: "Distributed counter", rows: distributedCounter },
];

beforeAll(async () => {
  await startFixture();
  // Its lease runs out while other rows are checked.
  await silentWorker();
});
afterAll(() => closeAdapters().finally(stopFixture));

const cases = systems.flatMap(({ system, rows }) => rows.map((row) => ({ system, row })));
cases.sort((one, other) => Number(isLate(one.row)) - Number(isLate(other.row)));

for (const { system, row } of cases) {
  const [id, sentence, ...checks] = row;
  test(`${system} ${id}: ${sentence}`, async () => {
    for (const check of checks) await check();
  });
}

test("only a member with SNAKE_CASE adds snake_case names to responses", async () => {
  const [{ id, address }, { key }] = [await doneJob(), newKey()];
  for (const [path, name] of [
    [`/api/v1/jobs/${id}`, "requirements.memory_mb"],
    [`/api/nodes/${address}`, "last_seen"],
    [`/api/jobs/${id}`, "exit_code"],
    ["/api/v1/events?source=membership", "0.block_hash"],
  ] as const) {
    expect(await read(path, third), path).toHaveProperty(name);
    expect(await read(path), path).not.toHaveProperty(name);
  }
  const changes = await listen("/api/v1/workers/live", getUrl(third));
  const route = "POST /api/v1/workers/register";
  const body = { capabilities: { cpu: 1, memory_mb: 64, docker: false, wasm: false } };
  expect(await call(route, signed(key, route, body), { at: third })).toMatchObject({
    capabilities: { memoryMb: 64, memory_mb: 64 },
  });
  await soon(() => changes.flatMap((one) => one.changes ?? [])).toEqual(
    having({ row: expect.objectContaining({ jobsFailed: 0, jobs_failed: 0 }) }),
  );
});

test("with authentication enabled, a route's alias grants no extra access", () =>
  withPermissions(async ({ anna }) => {
    const fillParams = (route: string) =>
      route
        .replace(":address", creator.address)
        .replace(":transaction", `0x${"0".repeat(64)}`)
        .replace(/:\w+/, "1");
    const fetchRefusalStatus = async (route: string, headers: Record<string, string>) => {
      const body = route.startsWith("GET") ? undefined : {};
      const { status } = await sendRequest(fillParams(route), body, { headers });
      return status === 401 || status === 403 ? status : null;
    };
    for (const [headers, refused] of [
      [{}, 401],
      [{ authorization: anna }, 403],
    ] as const) {
      const closed: string[] = [];
      for (const alias of aliases.filter((one) => "to" in one)) {
        const own = await fetchRefusalStatus(resolveAlias(alias, {}).to, headers);
        expect(await fetchRefusalStatus(alias.route, headers), alias.route).toBe(own);
        if (own === refused) closed.push(alias.route);
      }
      expect(closed).toEqual(
        expect.arrayContaining([
          "POST /api/betanet/deploy",
          "POST /api/benchmarks/start",
          "POST /api/benchmarks/stop",
        ]),
      );
    }
  }));

// This is the last test, because the others expect three members.
test("Fog Compute F7: with --may-join, deploying a mixnode adds one member", async () => {
  const elsewhere = { mayJoin: true, dataDir: logDir(), rpc: cluster.rpcUrl };
  const { contract } = cluster.deployment;
  await expect(openClient("panel", { ...elsewhere, contract })).rejects.toThrow("--may-join");

  const { ask, close } = await openClient("panel", { mayJoin: true });
  onTestFinished(close);
  const { route, body, reads } = buttons.deploy;
  expect(await ask(route, { ...body, node_type: "exit" })).toMatchObject({ status: 400 });
  const clicks = await Promise.all([1, 2].map(() => ask(underPrefix(route), body)));
  const [first, second] = clicks.toSorted((one, other) => one.status - other.status);
  expect(first?.answer).toMatchObject({ ...reads, status: "deploying" });
  expect(second).toMatchObject({ status: 409, answer: { code: "join.busy" } });
  const mixnode = { member: first?.answer.nodeId, relays: true, region: body.region };
  await expectEventually("/api/betanet/status", having(mixnode));
  expect(await read("/members")).toHaveLength(4);
});
