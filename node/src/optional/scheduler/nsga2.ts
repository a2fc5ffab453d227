/**
 * NSGA-II: finds the solutions that no other one dominates.
 *
 * @see K. Deb, A. Pratap, S. Agarwal, T. Meyarivan: A fast and elitist multiobjective genetic algorithm: NSGA-II (2002)
 */

export type Solution<Genes> = Fitness & { readonly genes: Genes };

export type Fitness = {
  /** Constraint violations, most important first. Fewer violations always beat higher merits. */
  readonly violations: readonly number[];
  /** Higher is better. */
  readonly merits: readonly number[];
};

type Search<Genes> = {
  /** The initial solutions, at least one. The result is never dominated by any of them. */
  readonly seeds: readonly Genes[];
  evaluate(genes: Genes): Solution<Genes>;
  /** Returns a child of two solutions, with a mutation now and then. */
  breed(mother: Genes, father: Genes): Genes;
  /** 0 <= x < 1. */
  random(): number;
  readonly populationSize: number;
  /** The limit on calls of `evaluate`. The seeds are evaluated in any case. */
  readonly evaluationsMax: number;
};

/** @returns the front: every solution found that no other one dominates, one for each set of merits */
export function evolve<Genes>(search: Search<Genes>): readonly Solution<Genes>[] {
  const { evaluate, breed, random, populationSize, evaluationsMax } = search;
  const seeds = search.seeds.map(evaluate);
  let evaluationsLeft = evaluationsMax - seeds.length;
  let population = rankSolutions(seeds);
  while (evaluationsLeft > 0) {
    const parents = population;
    const selectParent = (): Genes => tournament(parents, random).solution.genes;
    const children = Array.from({ length: Math.min(evaluationsLeft, populationSize) }, () =>
      evaluate(breed(selectParent(), selectParent())),
    );
    evaluationsLeft -= children.length;
    const candidates = [...parents.map(({ solution }) => solution), ...children];
    population = rankSolutions(candidates).slice(0, populationSize);
  }
  // A seed may drop out of the population, and a solution that it dominates may then enter. So the seeds are included
  // in the final comparison.
  const [front = []] = sortIntoFronts([...population.map(({ solution }) => solution), ...seeds]);
  return [...new Map(front.map((solution) => [solution.merits.join(), solution])).values()];
}

/** Draws two solutions, and returns the one with the better rank. */
function tournament<Genes>(population: readonly Ranked<Genes>[], random: () => number) {
  const drawIndex = (): number => Math.floor(random() * population.length);
  const winner = population[Math.min(drawIndex(), drawIndex())];
  if (winner === undefined) throw new Error("expected at least one seed");
  return winner;
}

type Ranked<Genes> = { readonly solution: Solution<Genes>; readonly distance: number };

/** Sorted front by front, and in each front by crowding distance, the largest first. */
function rankSolutions<Genes>(solutions: readonly Solution<Genes>[]): readonly Ranked<Genes>[] {
  return sortIntoFronts(solutions).flatMap((front) => {
    const distances = crowdingDistances(front);
    return front
      .map((solution) => ({ solution, distance: distances.get(solution) ?? 0 }))
      .sort((a, b) => (a.distance === b.distance ? 0 : b.distance - a.distance));
  });
}

/**
 * The distance between each solution's two neighbors, summed over all merits. A solution at either end has only one
 * neighbor, and gets an infinite distance.
 */
function crowdingDistances<Genes>(
  front: readonly Solution<Genes>[],
): ReadonlyMap<Solution<Genes>, number> {
  const distances = new Map(front.map((solution) => [solution, 0]));
  const axisCount = front[0]?.merits.length ?? 0;
  for (let axis = 0; axis < axisCount; axis += 1) {
    const getMerit = (solution: Solution<Genes> | undefined): number =>
      solution?.merits[axis] ?? Number.POSITIVE_INFINITY;
    const sortedByAxis = front.toSorted((a, b) => getMerit(a) - getMerit(b));
    const range = getMerit(sortedByAxis.at(-1)) - getMerit(sortedByAxis[0]);
    if (range === 0) continue;
    for (const [position, solution] of sortedByAxis.entries()) {
      const gap = Math.abs(
        getMerit(sortedByAxis[position + 1]) - getMerit(sortedByAxis[position - 1]),
      );
      distances.set(solution, (distances.get(solution) ?? 0) + gap / range);
    }
  }
  return distances;
}

type Entry<Genes> = {
  readonly solution: Solution<Genes>;
  readonly dominated: Entry<Genes>[];
  dominators: number;
};

/** The fast non-dominated sort: each front is only dominated by the ones before it. */
function sortIntoFronts<Genes>(
  solutions: readonly Solution<Genes>[],
): readonly (readonly Solution<Genes>[])[] {
  const entries = solutions.map(
    (solution): Entry<Genes> => ({ solution, dominated: [], dominators: 0 }),
  );
  for (const [index, entry] of entries.entries()) {
    for (const other of entries.slice(index + 1)) {
      if (dominates(entry.solution, other.solution)) recordDomination(entry, other);
      else if (dominates(other.solution, entry.solution)) recordDomination(other, entry);
    }
  }
  const fronts: Solution<Genes>[][] = [];
  let front = entries.filter(({ dominators }) => dominators === 0);
  while (front.length > 0) {
    fronts.push(front.map(({ solution }) => solution));
    front = front.flatMap(({ dominated }) =>
      dominated.filter((entry) => {
        entry.dominators -= 1;
        return entry.dominators === 0;
      }),
    );
  }
  return fronts;
}

function recordDomination<Genes>(winner: Entry<Genes>, loser: Entry<Genes>): void {
  winner.dominated.push(loser);
  loser.dominators += 1;
}

/** Whether `a` is better than `b` in at least one objective, and worse in none. */
export function dominates(a: Fitness, b: Fitness): boolean {
  const differing = a.violations.findIndex((violation, index) => violation !== b.violations[index]);
  if (differing >= 0) return (a.violations[differing] ?? 0) < (b.violations[differing] ?? 0);
  let isBetter = false;
  for (const [axis, merit] of a.merits.entries()) {
    const other = b.merits[axis] ?? 0;
    if (merit < other) return false;
    if (merit > other) isBetter = true;
  }
  return isBetter;
}
