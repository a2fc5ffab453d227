import { describe, expect, test } from "vitest";
import { fixes } from "./fixes.ts";
import { type Run, runSeeds } from "./runs.ts";
import { tenantsEvery } from "./scenario.ts";

describe("the simulation finds a violation when this rule is removed", () => {
  test.each(fixes)(
    "the simulation finds a violation without the rule: $name",
    async ({ name, protects, needsTenants, foundBySeed }) => {
      const isFound = ({ violation }: Run) => violation?.invariant === protects;
      const stride = needsTenants ? tenantsEvery : 1;
      const runs = await runSeeds({
        first: foundBySeed ?? stride,
        stride,
        count: 300,
        workerCount: 1,
        without: name,
        isEnough: isFound,
      });
      expect(runs.at(-1)?.violation?.invariant).toBe(protects);
      if (runs.length > 1) console.log(`This is faster with foundBySeed: ${runs.at(-1)?.seed}`);
    },
  );
});
