import { expect, test } from "vitest";
import { seed as first, readWholeNumber } from "../support/seed.ts";
import { drawRecoveryScenario } from "./recoveries/scenario.ts";
import { reportFailure } from "./tracing/report.ts";
import { runSeeds } from "./workers/runSeeds.ts";
import { describeTotals } from "./workers/totals.ts";

/** `dstack-cluster sim --recoveries --minutes N` is for long searches. */
const seedCount = readWholeNumber("RECOVERY_SEEDS", 30);

test(`in ${seedCount} runs with recoveries the old members stop, and the new ones serve`, async () => {
  const seeds = { first, last: first + seedCount - 1, profile: "recovery" } as const;
  const totals = await runSeeds(seeds, ({ violation }) => violation === null);
  const [failed] = totals.failed;
  if (failed !== undefined) expect.fail(reportFailure(drawRecoveryScenario(failed)));
  expect(totals.recoveries).toBeGreaterThanOrEqual(Math.floor(seedCount / 2));
  console.log(describeTotals(totals));
});
