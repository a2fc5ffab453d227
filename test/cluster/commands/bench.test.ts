import { readFileSync, rmSync } from "node:fs";
import { expect, test } from "vitest";
import { canFindSocketOwners } from "../../../scripts/local/network/socketOwner.ts";
import { tryCli } from "../../support/commandLine.ts";
import { tryInProcess } from "../../support/inProcess.ts";

test("a short benchmark measures every workload, a failover and the members", async () => {
  const { code, output } = await bench(
    "--seconds",
    "1",
    "--warm-up",
    "1",
    "--connections",
    "4",
    "--failovers",
    "1",
  );

  expect(code, output).toBe(0);
  const file = /written to (.*\.json)/.exec(output)?.[1] ?? "";
  const figures = JSON.parse(readFileSync(file, "utf8"));
  rmSync(file);
  expect(figures.measurements).toMatchObject(
    ["put", "txn", "range", "watch", "lease", "status", "increment"].map((workload) => ({
      workload,
      connections: 4,
      failed: 0,
    })),
  );
  for (const { perSecond, latencyMs, cpuMicros } of figures.measurements) {
    expect(perSecond).toBeGreaterThan(0);
    expect(latencyMs.p50).toBeGreaterThan(0);
    expect(cpuMicros.all).toBeGreaterThan(cpuMicros.leader);
  }
  expect(figures.members).toHaveLength(3);
  expect(figures.failovers[0].milliseconds).toHaveLength(1);
});

test("--anchored reports the anchors, gas and RPC calls of one put and of 100", async () => {
  const { code, output } = await bench("--anchored", "0.2");

  expect(code, output).toBe(0);
  const file = /written to (.*\.json)/.exec(output)?.[1] ?? "";
  const rows = JSON.parse(readFileSync(file, "utf8")).anchored;
  rmSync(file);
  expect(rows).toMatchObject([{ calls: 1 }, { calls: 100 }]);
  for (const { anchored, plain, anchorsMax, gas, rpcCalls } of rows) {
    expect(Math.min(anchored.p50Ms, plain.during.p50Ms, anchorsMax, rpcCalls)).toBeGreaterThan(0);
    expect(gas).toBeGreaterThan(21_000);
  }
});

test("--overload runs only the overload test", async () => {
  const { code, output } = await bench("--seconds", "1", "--warm-up", "1", "--overload", "3");

  expect(code, output).toBe(0);
  const file = /written to (.*\.json)/.exec(output)?.[1] ?? "";
  const { overload } = JSON.parse(readFileSync(file, "utf8"));
  rmSync(file);
  expect(overload.times).toBe(3);
  expect(overload.offeredPerSecond).toBeCloseTo(3 * overload.capacity.perSecond);
  expect(overload.load.shedWithRetryAfter).toBe(overload.load.shed);
  expect(overload.counted).toBeGreaterThanOrEqual(overload.load.byStatus["200"] ?? 0);
  expect(overload.status.asked).toBe(3 * 20);
  expect(overload.memory).toHaveLength(3);
  expect(output).toContain("an idle server");
});

test.runIf(canFindSocketOwners)("--recovery runs only the recovery test", async () => {
  const { code, output } = await bench(
    "--recovery",
    "1",
    "--warm-up",
    "1",
    "--chains",
    "none",
    "--outages",
    "none",
  );

  expect(code, output).toBe(0);
  const file = /written to (.*\.json)/.exec(output)?.[1] ?? "";
  const { recovery } = JSON.parse(readFileSync(file, "utf8"));
  rmSync(file);
  expect(recovery.times).toBe(1);
  expect(recovery.measured.map(({ fault }: { fault: string }) => fault)).toEqual([
    "kill -9",
    "pause",
    "partition",
  ]);
  for (const { recoveries } of recovery.measured) {
    expect(recoveries).toHaveLength(1);
    expect(recoveries[0].unavailableMs).toBeGreaterThan(0);
    expect(recoveries[0].wholeMs).toBeGreaterThan(0);
  }
  expect(output).toContain("members connect through a proxy");
});

test("--round-trip measures five loads with each round trip", async () => {
  // The proxy needs Linux, but a round trip of 0 has no proxy.
  const roundTripsMs = canFindSocketOwners ? [0, 20] : [0];
  const args = ["--round-trip", roundTripsMs.join(","), "--seconds", "1", "--warm-up", "1"];
  const { code, stdout, stderr } = await tryCli(["bench", ...args, "--json"]);

  expect(code, stdout + stderr).toBe(0);
  const { file, roundTrips } = JSON.parse(stdout);
  rmSync(file);
  const workloads = ["steady-put", "steady-range", "put", "leader-range", "large-put"];
  expect(roundTrips).toMatchObject(
    roundTripsMs.flatMap((roundTripMs) => workloads.map((workload) => ({ roundTripMs, workload }))),
  );
  for (const { workload, perSecond, failed } of roundTrips) {
    if (workload.startsWith("steady")) expect(perSecond + failed).toBe(200);
  }
});

test("--production runs every load through sidecars, and names its shape", async () => {
  const args = ["--seconds", "1", "--warm-up", "1", "--connections", "4"];
  const { code, output } = await bench("--production", ...args);

  expect(code, output).toBe(0);
  expect(output).toContain("production shape: attested TLS");
  const file = /written to (.*\.json)/.exec(output)?.[1] ?? "";
  const { options, measurements } = JSON.parse(readFileSync(file, "utf8"));
  rmSync(file);
  expect(options.production).toBe(true);
  expect(measurements).toHaveLength(options.loads.length);
  for (const { workload, perSecond, cpuMicros } of measurements) {
    expect(perSecond, workload).toBeGreaterThan(0);
    expect(cpuMicros.sidecars, workload).toBeGreaterThan(0);
  }
}, 300_000);

test.each([
  ["--production", "--recovery"],
  ["--production", "--round-trip", "20"],
  ["--production", "--scale"],
  ["--overload", "--vs-etcd"],
  ["--overload", "--recovery"],
  ["--recovery", "--failovers", "1"],
])("an exclusive mode cannot be combined with other loads: %s %s", async (...options) => {
  const { code, stderr } = await tryInProcess(["bench", ...options]);
  expect(stderr).toContain("cannot be used with");
  expect(code).toBe(2);
});

test("--vs-etcd without etcd explains how to install it before anything starts", async () => {
  const { code, stdout, stderr } = await tryCli(["bench", "--vs-etcd"], { PATH: "/nowhere" });
  const output = stdout + stderr;
  expect(output).toContain("apt-get install --no-install-recommends etcd-server");
  expect(output).not.toContain("anvil is listening");
  expect(code).toBe(1);
});

async function bench(...options: readonly string[]) {
  const { code, stdout, stderr } = await tryCli(["bench", ...options]);
  return { code, output: stdout + stderr };
}
