/** A broken service shows in `doctor`, in the metrics and in the console's data, and its members stay healthy. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { checkEffects } from "../../../../scripts/doctor/effects.ts";
import { main as runShares } from "../../../../scripts/store/shares.ts";
import { patienceMs } from "../../../support/patience.ts";
import { createTestBed, type TestNode, until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();
const folder = join(import.meta.dirname, "../../../support/services");
const [first, later] = [join(folder, "lots.ts"), join(folder, "lotsLater.ts")];

/** @returns the checks that do not pass, by their names */
async function diagnose(...nodes: readonly TestNode[]) {
  const members = nodes.map(({ config: { endpoint } }, index) => ({
    name: `node${index + 1}`,
    member: { endpoint },
  }));
  const problems = (await checkEffects(members, patienceMs)).filter(
    ({ result }) => result !== "well",
  );
  return Object.fromEntries(problems.map((problem) => [problem.check, problem]));
}

test("exceptions of routes are warnings at the member that ran them, without their messages, for 15 minutes", async () => {
  const bed = createTestBed(simulator, 3);
  const nodes = await bed.serveAll({ SERVICES: first });
  const [leader = expect.unreachable(), , follower = expect.unreachable()] = nodes;
  const command = "POST /mistakes/command";
  for (const route of [command, command, "POST /mistakes/precheck", "GET /mistakes/raw"])
    expect((await follower.request(route)).status).toBe(500);
  expect((await follower.request("GET /lots/none")).status).toBe(404);

  const warning = (found: string) => ({
    result: "doubtful",
    found: expect.stringContaining(found),
  });
  const diagnoses = await diagnose(...nodes);
  expect(Object.keys(diagnoses)).toHaveLength(3);
  expect(diagnoses).toMatchObject({
    [`lots: ${command}`]: warning("2 failed at node1"),
    "lots: POST /mistakes/precheck": warning("1 failed at node3"),
    "lots: GET /mistakes/raw": warning("1 failed at node3"),
  });
  const metric = 'service_failing{service="lots",what="GET /mistakes/raw",reason="exception"} 1\n';
  expect((await follower.request("GET /metrics")).text).toContain(metric);
  const { wallet } = (await follower.status()).node;
  /** A member reports null for another one that takes more than 1.5 s, as on a busy machine. */
  const read = (node: TestNode, path: string) =>
    until(async () => {
      const response = await node.request(`GET ${path}`);
      expect(response.body).not.toBeNull();
      return response;
    });
  for (const path of ["/health?verbose", `/ws/metrics?member=${wallet}`]) {
    for (const node of [leader, follower]) {
      const { status, text } = await read(node, path);
      expect(status).toBe(200);
      expect(text).toContain('"what":"');
      expect(text).not.toContain("a mistake");
    }
  }
  expect((await read(leader, `/ws/metrics?member=${wallet}`)).body).toMatchObject({
    status: { node: { wallet } },
    serviceFailures: [{ what: "POST /mistakes/precheck" }, { what: "GET /mistakes/raw" }],
  });
  expect((await leader.request("GET /ws/metrics?member=nobody")).text.trim()).toBe("null");

  bed.stepClock(900_000);
  expect((await follower.request("GET /ws/metrics")).body).toMatchObject({ serviceFailures: [] });
  expect((await follower.request("GET /metrics")).text).not.toContain("service_failing{");
});

test("doctor names what a version cannot run or read after going back, until the cause is gone", async () => {
  const bed = createTestBed(simulator);
  const before = await bed.serve({ SERVICES: first });
  expect((await before.request("PUT /lots/old")).status).toBe(204);
  await before.stop();

  async function expectPending(node: TestNode, cause: string): Promise<void> {
    const pending = { result: "doubtful", found: expect.stringContaining(cause) };
    await until(async () =>
      expect(Object.entries(await diagnose(node))).toMatchObject([
        ["lots: effect notify", pending],
        ["lots: the timer close", pending],
      ]),
    );
  }

  const upgraded = await bed.serve({ SERVICES: later });
  expect((await upgraded.request("PUT /lots/new")).status).toBe(204);
  await expectPending(upgraded, "1 failing");
  await upgraded.stop();

  const without = await bed.serve();
  await expectPending(without, "the leader does not run the service");
  await without.stop();

  const node = await bed.serve({ SERVICES: first });
  await expectPending(node, "does not declare it");
  expect((await diagnose(node))["lots: the timer close"]?.remedy).toContain(
    "shares services/lots --drop timers",
  );
  const statuses = [];
  for (const path of ["/lots/new", "/lots/old", "/lots"])
    statuses.push((await node.request(`GET ${path}`)).status);
  expect(statuses).toEqual([500, 200, 500]);
  for (const scope of ["timers", "effects"]) {
    const args = ["services/lots", "--drop", scope, "--yes", "--url", node.config.endpoint];
    await runShares(args);
  }
  // A dropped timer or effect is noticed at its next attempt.
  await until(async () =>
    expect(Object.keys(await diagnose(node))).toEqual(["lots: GET /lots/:id", "lots: GET /lots"]),
  );
  await node.stop();

  expect(await diagnose(await bed.serve({ SERVICES: later }))).toEqual({});
});

test("doctor fails at once after going back to a version without the service's private table", async () => {
  const bed = createTestBed(simulator);
  const upgraded = await bed.serve({ SERVICES: join(folder, "lotsPrivate.ts") });
  await until(async () => expect((await upgraded.request("PUT /lots/a")).status).toBe(204));
  expect(await diagnose(upgraded)).toEqual({});
  await upgraded.stop();

  const node = await bed.serve({ SERVICES: first });
  await until(async () =>
    expect(await diagnose(node)).toMatchObject({ "lots: all commands": { result: "ill" } }),
  );
  expect((await node.request("PUT /lots/b")).status).toBe(503);
});

test("a dropped timer of a service that is not loaded is no longer reported", async () => {
  const bed = createTestBed(simulator);
  const before = await bed.serve({ SERVICES: later });
  await before.request("PUT /lots/new");
  await before.stop();
  const node = await bed.serve();
  await until(async () => expect(await diagnose(node)).toHaveProperty(["lots: the timer close"]));
  await runShares(["services/lots", "--drop", "timers", "--yes", "--url", node.config.endpoint]);
  bed.setClockSpeed(50);
  await until(async () =>
    expect(Object.keys(await diagnose(node))).toEqual(["lots: effect notify"]),
  );
});

test("root's routes wait for a new cluster to set its version", async () => {
  const node = await createTestBed(simulator).start();
  await until(async () => expect((await node.request("GET /health")).status).toBe(200), 1);
  const { status, text } = await node.request("POST /@cluster/reclaim");
  expect(status, text).toBe(200);
});
