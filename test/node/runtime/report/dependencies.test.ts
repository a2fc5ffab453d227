import { expect, test } from "vitest";
import { createDependencies } from "../../../../node/src/runtime/report/dependencies.ts";
import { createMetrics } from "../../../../node/src/telemetry/metrics.ts";

function setUp() {
  const clock = { ms: 5_000 };
  const metrics = createMetrics();
  const dependencies = createDependencies(metrics.count, () => clock.ms);
  const lines = () => metrics.render().match(/^dstack_cluster_part_away.*/gm);
  return { clock, dependencies, lines, note: dependencies.add("database", "no copy") };
}

test("a dependency is reported as unreachable from its first failure until it responds, with the latest reason", async () => {
  const { clock, dependencies, lines, note } = setUp();
  expect(await dependencies.all()).toEqual([]);
  note("refused");
  clock.ms = 9_000;
  note("timed out");
  expect(dependencies.outages()).toEqual([
    {
      part: "database",
      since: "1970-01-01T00:00:05.000Z",
      reason: "timed out",
      affects: "no copy",
    },
  ]);
  expect(lines()).toEqual([
    'dstack_cluster_part_away{part="database",affects="no copy"} 1',
    'dstack_cluster_part_away_since_seconds{part="database"} 5',
  ]);
  note(null);
  expect(dependencies.outages()).toEqual([]);
  expect(await dependencies.all()).toMatchObject([{ ok: true, since: "1970-01-01T00:00:09.000Z" }]);
  expect(lines()?.map((line) => line.at(-1))).toEqual(["0", "0"]);
});

test("the start of an outage is corrected with the clock", () => {
  const { clock, dependencies, note } = setUp();
  const twoDaysMs = 172_800_000;
  clock.ms = 3 * twoDaysMs;
  note("refused");
  clock.ms -= twoDaysMs;
  note("refused");
  expect(Date.parse(dependencies.outages()[0]?.since ?? "")).toBeLessThanOrEqual(clock.ms);
});

test("an outage's reason is truncated and contains no password", () => {
  const { dependencies, note } = setUp();
  note(`postgres://me:p@ss@db/x ${"long ".repeat(999)}`);
  expect(dependencies.outages()[0]?.reason).toMatch(/^postgres:\/\/db\/x .{200,300}$/);
});

test("probes run on demand, at most every ten seconds", async () => {
  const { clock, dependencies, note } = setUp();
  let probes = 0;
  dependencies.addProbe(async () => {
    probes += 1;
    await Promise.resolve();
    note("gone");
  });
  expect(probes).toBe(0);
  expect(await dependencies.all()).toMatchObject([{ ok: false }]);
  dependencies.outages();
  expect(probes).toBe(1);
  clock.ms += 10_000;
  dependencies.outages();
  expect(probes).toBe(2);
});
