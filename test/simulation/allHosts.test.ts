import { expect, test } from "vitest";
import { seed as first, readWholeNumber } from "../support/seed.ts";
import { counted } from "./allHosts/counts.ts";
import {
  describeAllHostsFailure,
  describeAllHostsRuns,
  runAllHostsSeeds,
  sumCounts,
} from "./allHosts/runs.ts";
import { attacks, playAttack } from "./allHosts/schedules/schedules.ts";
import { simulateAllHosts } from "./allHosts/simulate.ts";
import { oneLogRevision } from "./contract/checkpoints.ts";

/** With fewer seeds, the rarest events may not occur. `dstack-cluster sim --all-hosts` is for long searches. */
const seedCount = readWholeNumber("ALL_HOSTS_SEEDS", 120);

test(`in ${seedCount} runs in which all hosts collude, each anchor extends the one before`, async () => {
  const seeds = { first, last: first + seedCount - 1, contractRevision: oneLogRevision };
  const runs = await runAllHostsSeeds(seeds, ({ violation }) => violation === null);
  expect(runs.filter(({ violation }) => violation !== null).map(describeAllHostsFailure)).toEqual(
    [],
  );
  const summary = describeAllHostsRuns(runs);
  expect(
    runs.flatMap(({ assertions }) => assertions),
    summary,
  ).toEqual([]);
  const totals = sumCounts(runs);
  expect(
    counted.filter((name) => totals[name] === 0),
    "events that never occurred",
  ).toEqual([]);
  expect(totals["forks signed"]).toBeGreaterThan(seedCount * 2);
  expect(totals.anchors).toBeGreaterThan(seedCount * 2);
  console.log(summary);
});

test("under a contract of revision 3, hosts undo an anchored entry only by the race", () => {
  const runs = Array.from({ length: 25 }, (_, nth) =>
    simulateAllHosts(nth + 1, { contractRevision: 3 }),
  );
  const ways = runs.filter(({ violation }) => violation !== null).map(({ way }) => way);
  expect(new Set(ways)).toEqual(new Set(["a race"]));
});

test("a seed gives the same run with and without its trace", () => {
  const { trace, ...recorded } = simulateAllHosts(first, { isRecording: true });
  expect(trace).toContainEqual(expect.stringContaining("move: "));
  expect(simulateAllHosts(first)).toEqual({ ...recorded, trace: [] });
});

test.each(Object.entries(attacks))("all hosts together gain nothing if %s", (_name, attack) => {
  expect(playAttack(attack)).toMatchObject({ violation: null, assertions: [] });
});
