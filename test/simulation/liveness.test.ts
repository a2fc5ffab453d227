import { expect, test } from "vitest";
import { seed as first, readWholeNumber } from "../support/seed.ts";
import { drawShortScenario } from "./liveness/shortScenario.ts";
import { reportFailure } from "./tracing/report.ts";
import { runSeeds } from "./workers/runSeeds.ts";
import { describeTotals } from "./workers/totals.ts";

/** `dstack-cluster sim --liveness --minutes N` is for long searches. */
const seedCount = readWholeNumber("LIVENESS_SEEDS", 300);

test(`in ${seedCount} short runs a connected majority serves, or reports a remedy that helps, and anchors resume`, async () => {
  const seeds = { first, last: first + seedCount - 1, profile: "short" } as const;
  const totals = await runSeeds(seeds, ({ violation }) => violation === null);
  const [failed] = totals.failed;
  if (failed !== undefined) expect.fail(reportFailure(drawShortScenario(failed)));
  // Most runs have a majority to check, and most of these must serve without an operator.
  const { checks, remedied } = totals.liveness;
  expect(checks - remedied).toBeGreaterThanOrEqual(Math.floor(seedCount / 3));
  // One after the repair and one after the reorganisation.
  expect(totals.anchored).toBeGreaterThanOrEqual(2 * checks);
  console.log(describeTotals(totals));
});
