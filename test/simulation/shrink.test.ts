import { expect, test } from "vitest";
import { drawScenario } from "./scenario.ts";
import type { Scenario } from "./scenarioType.ts";
import { reportFailure } from "./tracing/report.ts";
import { shrink } from "./tracing/shrink.ts";

/** This fails without any fault: the members never get the block that would start term 1. */
const withoutBlocks: Scenario = {
  ...drawScenario(5),
  heartbeatMs: 100,
  blockMs: 1e9,
  confirmations: 1,
  faultsMs: 10_000,
  clientCount: 3,
  thinkMs: 5_000,
};

test("a failing scenario that needs no fault is shrunk to no faults", () => {
  const shrunk = shrink(withoutBlocks, 40);
  expect(withoutBlocks.faults.length).toBeGreaterThan(0);
  expect(shrunk?.scenario.faults).toEqual([]);
  expect(shrunk?.scenario.clientCount).toBe(1);
  expect(shrunk?.outcome.violation?.invariant).toBe("the cluster recovers");
});

test("a scenario that does not fail is not shrunk", () => {
  expect(shrink(drawScenario(5), 1)).toBeNull();
});

test("the report has the seed, the replay command and the trace", () => {
  const report = reportFailure(withoutBlocks);
  expect(report).toMatch(/^seed 5: the cluster recovers/);
  expect(report).toContain("npx dstack-cluster sim --seed 5");
  expect(report).toContain("A1 starts");
  expect(report).toContain("VIOLATION");
});
