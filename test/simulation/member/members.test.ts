import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { readWholeNumber } from "../../support/seed.ts";
import { commonEvents } from "./coverage.ts";
import { fixes } from "./fixes.ts";
import { describeFailure, describeRuns, type Run, runSeeds } from "./runs.ts";

const count = readWholeNumber("MEMBER_SEEDS", 100);
/** `.ci/run` sets the seed by the code, so that each change meets new runs. */
const first = readWholeNumber("FUZZ_SEED", 1);

test(`fully simulated nodes respond like etcd in ${count} random fault runs`, async () => {
  const hasFailed = ({ violation }: Run) => violation !== null;
  const runs = await runSeeds({ first, count, isEnough: hasFailed });
  expect(runs.filter(hasFailed).map(describeFailure)).toEqual([]);
  expect(runs).toHaveLength(count);
  console.log(describeRuns(runs));
  if (count < 100) return;
  expect(runs.flatMap(({ covered }) => covered)).toEqual(expect.arrayContaining([...commonEvents]));
});

test("a seed gives the same run, whichever seeds the process has run before", async () => {
  const [, second] = await runSeeds({ first: 1, count: 2, workerCount: 1, keepsTrace: true });
  const [alone] = await runSeeds({ first: 2, count: 1, keepsTrace: true });
  expect(alone?.trace.length).toBeGreaterThan(100);
  expect(alone).toEqual(second);
});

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

test("the model of etcd imports nothing outside its own folder", () => {
  const imported = ["api.ts", "etcdModel.ts"].flatMap((name) => {
    const source = readFileSync(new URL(`model/${name}`, import.meta.url), "utf8");
    return [...source.matchAll(/from "(.+)"/g)].map(([, path]) => path);
  });
  expect(imported).toEqual(["./api.ts"]);
});
