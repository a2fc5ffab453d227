import { expect, test } from "vitest";
import { columns } from "../../scripts/lib/columns.ts";
import { isCoreRun } from "../levels/levels.ts";
import { readWholeNumber, seed } from "../support/seed.ts";
import { play, type Walk } from "./model/actions.ts";
import { type Clause, clauses } from "./model/clauses.ts";
import { compare } from "./model/compare.ts";
import { regressions } from "./model/regressions.ts";
import { replay } from "./model/replay.ts";
import { generateWalks, search } from "./model/search.ts";
import type { Finding, Task } from "./model/worker.ts";
import { createProcessRunner } from "./workers/processRunner.ts";

const walkCount = readWholeNumber("MODEL_WALKS", isCoreRun ? 10_000 : 200_000);
/** The real core is about fifty times slower than the model. */
const comparedEvery = 50;

test(`in ${walkCount} walks with all clauses, the model finds no harm`, () => {
  const { counterexample } = search(seed, null, walkCount);
  if (counterexample !== null)
    expect.fail(
      `FUZZ_SEED=${seed}: ${counterexample.harm}\n${describeReplay(counterexample.walk)}`,
    );
});

test("after each action of a walk, the model's boots are in the state of the real core's", () => {
  const totals = {
    rejoins: 0,
    "cold starts without a suspended member": 0,
    "members admitted": 0,
    "members removed": 0,
    "snapshots installed": 0,
    "forks committed": 0,
    anchors: 0,
  };
  let count = 0;
  for (const { walk } of generateWalks(seed, null)) {
    count += 1;
    if (count > Math.max(walkCount / 4, 10_000)) break;
    if (count % comparedEvery !== 0) continue;
    const { violation, assertions, counts } = compare(walk, null);
    expect({ violation, assertions }, `FUZZ_SEED=${seed}`).toEqual({
      violation: null,
      assertions: [],
    });
    for (const name of Object.keys(totals) as (keyof typeof totals)[]) totals[name] += counts[name];
  }
  expect(Object.values(totals), JSON.stringify(totals)).not.toContain(0);
});

test.for(regressions)("the model and the real core agree that $rule", ({ walk }) => {
  expect(play(walk, null).walk, "every action is possible").toEqual(walk);
  expect(compare(walk, null)).toMatchObject({ violation: null, assertions: [] });
});

/** It has its own seed, because another one may need more walks than the test allows. */
const clauseSeed = readWholeNumber("CLAUSE_SEED", 2);
const allClauses = Object.keys(clauses) as Clause[];
const quickClauses: readonly Clause[] = ["17.1", "17.2 adopt", "17.6 follower", "17.7 snapshot"];
const tried = isCoreRun ? quickClauses : allClauses;
const noticedMin = isCoreRun ? quickClauses.length : 10;

test(`a search notices the loss of at least ${noticedMin} of ${tried.length} clauses, and the real core agrees`, async () => {
  const run = createProcessRunner<Finding>(new URL("model/worker.ts", import.meta.url));
  const findings = await Promise.all(
    tried.map(async (without) => {
      const task: Task = { without, seed: clauseSeed, walksMax: 400_000 };
      return { without, ...(await run(JSON.stringify(task))) };
    }),
  );
  const rows = findings.map(({ without, search, count, seconds, replay, harm }) => [
    without,
    search,
    `${count}`,
    seconds.toFixed(1),
    `${replay?.walk.actions.length ?? "-"}`,
    harm ?? "nothing noticed",
  ]);
  console.log(
    columns([
      ["without", "search", "tries", "seconds", "actions", "broken invariant"],
      ...rows,
    ]).join("\n"),
  );

  for (const { without, harm, replay: replayed } of findings) {
    if (replayed === null) continue;
    const { violation, walk } = replayed;
    expect(violation?.invariant, `the core without ${without}: ${violation?.detail}`).toBe(harm);
    expect(replay(walk), `the core with ${without}`).toMatchObject({
      violation: null,
      assertions: [],
    });
  }
  expect(findings.filter(({ harm }) => harm !== null).length).toBeGreaterThanOrEqual(noticedMin);
});

function describeReplay(walk: Walk): string {
  const { trace, violation } = replay(walk, { isRecording: true });
  return [...trace, `the real core: ${violation?.detail ?? "no harm, so the model is wrong"}`].join(
    "\n",
  );
}
