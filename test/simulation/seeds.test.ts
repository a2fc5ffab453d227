import { expect, test } from "vitest";
import { seed as first, readWholeNumber } from "../support/seed.ts";
import { drawScenario } from "./scenario.ts";
import { simulate } from "./simulate.ts";
import { reportFailure } from "./tracing/report.ts";
import { runSeeds } from "./workers/runSeeds.ts";
import { describeTotals } from "./workers/totals.ts";

/** `dstack-cluster sim --minutes N` is for long searches. */
const seedCount = readWholeNumber("SIM_SEEDS", 120);

test(`${seedCount} random fault runs break no invariant, and the cluster recovers`, async () => {
  const totals = await runSeeds(
    { first, last: first + seedCount - 1 },
    ({ violation }) => violation === null,
  );
  const [failed] = totals.failed;
  if (failed !== undefined) expect.fail(reportFailure(drawScenario(failed)));
  expect(totals.runs).toBe(seedCount);
  console.log(describeTotals(totals));
});

test("equal seeds give identical runs", () => {
  for (const seed of [3, 5, 8]) {
    const first = simulate(drawScenario(seed), true);
    expect(first.trace.length).toBeGreaterThan(100);
    expect(simulate(drawScenario(seed), true)).toEqual(first);
  }
});

test.each([
  [10_688, "a leader without a log whose only successor is departing, as the leader is"],
  [16_671, "a cold start that one endpoint calls confirmed, and the chain takes back"],
  [17_171, "a host that drops the disk of a clone that a committed cold start names"],
  [20_255, "a node that registers again while its removal is not settled"],
  [22_376, "clients that write faster than the link to a pending node carries"],
  [700_442, "a removal that is not confirmed, and a restarted member with a longer log"],
  [800_039, "a cold start whose greatest log is of a member that the contract does not list"],
  [800_188, "a node that waits, bound to the leader's term under another boot"],
  [276_722_151, "a cold start that waits for a member whose made-up log has been replaced"],
  [1_064_503_531, "a deposed leader that appends to an entry and replaces it in one step"],
])("seed %i recovers from %s", (seed) => {
  expect(simulate(drawScenario(seed)).violation).toBeNull();
});
