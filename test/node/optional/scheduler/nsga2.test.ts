import * as fc from "fast-check";
import { expect, test } from "vitest";
import { dominates, evolve, type Fitness } from "../../../../node/src/optional/scheduler/nsga2.ts";

const fixedRandom = (...draws: readonly number[]) => {
  let next = 0;
  return () => draws[next++ % draws.length] ?? 0;
};

/** Schaffer's first problem: every x from 0 to 2 is a compromise between its two aims. */
function schaffer(evaluationsMax: number) {
  const evaluated: number[] = [];
  // Multiples of the golden ratio fill the range from 0 to 1 evenly.
  const random = fixedRandom(
    ...Array.from({ length: 9_973 }, (_, n) => (n * 0.618033988749895) % 1),
  );
  const front = evolve<number>({
    seeds: [-100, 90],
    evaluate(x) {
      evaluated.push(x);
      return { genes: x, violations: [], merits: [-(x ** 2), -((x - 2) ** 2)] };
    },
    breed: (mother, father) => (mother + father) / 2 + (random() - 0.5) * 4,
    random,
    populationSize: 20,
    evaluationsMax,
  });
  return { front: front.map(({ genes }) => genes), judged: evaluated };
}

test("the search covers the whole Pareto front evenly", () => {
  const { front } = schaffer(1_000);
  expect(front.length).toBeGreaterThanOrEqual(20);
  expect(Math.min(...front)).toBeCloseTo(0, 0);
  expect(Math.max(...front)).toBeCloseTo(2, 0);
  expect(front.filter((x) => x < -0.01 || x > 2.01)).toEqual([]);
  const along = front.toSorted((a, b) => a - b);
  const gaps = along.slice(1).map((x, index) => x - (along[index] ?? x));
  expect(Math.max(...gaps)).toBeLessThan(0.3);
});

test("the search respects its evaluation limit, but always evaluates the seeds", () => {
  expect(schaffer(57).judged).toHaveLength(57);
  expect(schaffer(0).judged).toEqual([-100, 90]);
});

test("a solution with fewer violations dominates, and the first kind of violation has the highest priority", () => {
  const failing = (...failings: readonly number[]): Fitness => ({
    violations: failings,
    merits: [0],
  });
  expect(dominates(failing(0, 9), failing(1, 0))).toBe(true);
  expect(dominates(failing(1, 0), failing(0, 9))).toBe(false);
  expect(dominates({ violations: [0], merits: [0] }, { violations: [1], merits: [5] })).toBe(true);
});

const point = fc.record({
  violations: fc.tuple(fc.nat(1)),
  merits: fc.tuple(fc.nat(9), fc.nat(9), fc.nat(9)),
});
const points = fc.array(point, { minLength: 1, maxLength: 30 });

test("with no generations, the Pareto front consists of the non-dominated seeds", async () => {
  await fc.assert(
    fc.property(points, (points) => {
      const front = evolve<Fitness>({
        seeds: points,
        evaluate: (genes) => ({ ...genes, genes }),
        breed: (mother) => mother,
        random: fixedRandom(0),
        populationSize: 3,
        evaluationsMax: 0,
      });
      const undominated = points.filter((one) => !points.some((other) => dominates(other, one)));
      expect(new Set(front.map(({ merits }) => merits.join()))).toEqual(
        new Set(undominated.map(({ merits }) => merits.join())),
      );
    }),
  );
});

test("the Pareto front omits solutions that a seed dominates, even if crowding distance removed that seed from the population", () => {
  const [left, right, middle, crowded] = ["0,10", "12,-5", "4,4", "10,0"] as const;
  // The first child replaces the middle one, and the second child replaces the first. Only `crowded` is better than
  // the second.
  const children = [left, left, left, "4,9", left, left, "9,-1", left, left];
  const front = evolve<string>({
    seeds: [left, right, middle, crowded],
    evaluate: (genes) => ({ genes, violations: [], merits: genes.split(",").map(Number) }),
    breed: () => children.shift() ?? left,
    random: fixedRandom(0),
    populationSize: 3,
    evaluationsMax: 13,
  });
  expect(front.map(({ genes }) => genes).sort()).toEqual([left, right, middle, crowded].sort());
});
