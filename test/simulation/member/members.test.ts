import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { readWholeNumber, seed } from "../../support/seed.ts";
import { commonEvents } from "./coverage.ts";
import { describeFailure, describeRuns, type Run, runSeeds } from "./runs.ts";
import { tenantsEvery } from "./scenario.ts";

const count = readWholeNumber("MEMBER_SEEDS", 100);

test(`fully simulated nodes respond like etcd in ${count} random fault runs`, async () => {
  const hasFailed = ({ violation }: Run) => violation !== null;
  const runs = await runSeeds({ first: seed, count, isEnough: hasFailed });
  expect(runs.filter(hasFailed).map(describeFailure)).toEqual([]);
  expect(runs).toHaveLength(count);
  console.log(describeRuns(runs));
  if (count < 100) return;
  expect(runs.flatMap(({ covered }) => covered)).toEqual(expect.arrayContaining([...commonEvents]));
});

test.each([
  ["etcd's clients", 1],
  ["tenants", tenantsEvery],
])(
  "a seed gives the same run with %s, whichever seeds the process has run before",
  async (_kind, stride) => {
    const [, second] = await runSeeds({
      first: stride,
      stride,
      count: 2,
      workerCount: 1,
      keepsTrace: true,
    });
    const [alone] = await runSeeds({ first: 2 * stride, count: 1, keepsTrace: true });
    expect(alone?.trace.length).toBeGreaterThan(100);
    expect(alone).toEqual(second);
  },
);

test("the model of etcd imports nothing outside its own folder", () => {
  const imported = ["api.ts", "etcdModel.ts"].flatMap((name) => {
    const source = readFileSync(new URL(`model/${name}`, import.meta.url), "utf8");
    return [...source.matchAll(/from "(.+)"/g)].map(([, path]) => path);
  });
  expect(imported).toEqual(["./api.ts"]);
});
