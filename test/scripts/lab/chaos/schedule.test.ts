import { expect, test } from "vitest";
import { allFaults } from "../../../../scripts/lab/chaos/faults/all.ts";
import { drawSchedule } from "../../../../scripts/lab/chaos/schedule/schedule.ts";

const options = { faults: allFaults, nodeCount: 3, durationMs: 120_000, each: false };
const describeSchedule = (seed: number) =>
  drawSchedule({ ...options, seed }).map(({ fault, ...planned }) => ({
    ...planned,
    fault: fault.name,
  }));

test("the same seed gives the same fault schedule, and another seed gives a different one", () => {
  expect(describeSchedule(7)).toEqual(describeSchedule(7));
  expect(describeSchedule(7)).not.toEqual(describeSchedule(8));
});

test("faults do not overlap, and no fault is active at the start or the end of a run", () => {
  for (const seed of [1, 2, 3]) {
    const schedule = drawSchedule({ ...options, seed });
    const starts = schedule.map(({ atMs }) => atMs);
    const ends = schedule.map(({ atMs, holdMs }) => atMs + holdMs);
    expect(starts[0]).toBeGreaterThanOrEqual(2_000);
    expect(ends.at(-1)).toBeLessThan(options.durationMs);
    for (const [at, start] of starts.entries())
      if (at > 0) expect(start).toBeGreaterThan(ends[at - 1] ?? 0);
  }
});

test("no fault repeats before every other fault has run", () => {
  const names = drawSchedule({ ...options, durationMs: 600_000, seed: 5 }).map(
    ({ fault }) => fault.name,
  );
  const possible = allFaults.filter(({ nodesMin }) => nodesMin <= 3).length;
  expect(names.length).toBeGreaterThan(possible);
  expect(new Set(names.slice(0, possible)).size).toBe(possible);
});

test("a fault that needs more nodes than there are is left out", () => {
  const namesWith = (nodeCount: number) =>
    drawSchedule({ ...options, nodeCount, each: true, seed: 1 }).map(({ fault }) => fault.name);
  expect(namesWith(3)).not.toContain("split");
  expect(namesWith(5)).toContain("split");
});

test("--each schedules every fault once, at its shortest duration", () => {
  const schedule = drawSchedule({ ...options, nodeCount: 5, each: true, seed: 9 });
  expect(schedule.map(({ fault }) => fault.name).sort()).toEqual(
    allFaults.map(({ name }) => name).sort(),
  );
  for (const { fault, holdMs } of schedule) expect(holdMs).toBe(fault.holdMs[0]);
});

test("a short run omits long faults", () => {
  const namesIn = (durationMs: number) =>
    drawSchedule({ ...options, durationMs, seed: 1 }).map(({ fault }) => fault.name);
  expect(namesIn(60_000)).not.toContain("blocks-12s");
  expect(namesIn(900_000)).toContain("blocks-12s");
});

test("a minute in the production shape has a freeze, three failures of a provider and a new password", () => {
  const expected = ["freeze", "provider-503", "provider-hangs", "provider-lies", "root-password"];
  for (let seed = 1; seed <= 200; seed += 1) {
    const schedule = drawSchedule({ ...options, durationMs: 60_000, prefersFeatured: true, seed });
    const names = schedule.map(({ fault }) => fault.name);
    expect(names, `seed ${seed}`).toEqual(expect.arrayContaining(expected));
  }
});
