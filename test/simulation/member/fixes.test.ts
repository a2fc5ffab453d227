import { describe, expect, test } from "vitest";
import { fixes } from "./fixes.ts";
import { type Run, runSeeds } from "./runs.ts";

describe("the simulation finds a violation when this rule is removed", () => {
  test.each(fixes)(
    "the simulation finds a violation without the rule: $name",
    async ({ name, protects }) => {
      const isFound = ({ violation }: Run) => violation?.invariant === protects;
      const runs = await runSeeds({
        first: 1,
        count: 300,
        workerCount: 1,
        without: name,
        isEnough: isFound,
      });
      expect(runs.at(-1)?.violation?.invariant).toBe(protects);
    },
  );
});
