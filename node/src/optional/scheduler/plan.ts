/**
 * Assigns jobs to workers. The plan is a pure function of the workers, the jobs and the options, and does not depend on
 * their order. Jobs and containers use the same planner.
 *
 * Requirements and capacity are hard limits: a job that no worker can take waits, with a reason. Eligible workers are
 * scored by latency, load, trust and cost, and a strategy is just a set of weights for these merits. Only `pareto`
 * compares whole plans. The other strategies are greedy: each job in turn gets the best remaining worker.
 *
 * No capacity is reserved for waiting jobs, so a steady stream of small jobs can starve a large job.
 */
import { type Board, type Choose, createBoard, type Layout, layOut } from "./board.ts";
import { bestOfFront } from "./pareto.ts";
import { fits, zeroAmounts } from "./room.ts";
import { colocationPenalty, computeScore, type Host, loadMerit } from "./score.ts";
import type { Job, Weights, Worker } from "./types.ts";

export type Strategy = "spread" | "binpack" | "trust" | "cost" | "pareto";

export type Options = {
  /** The default is "spread". */
  readonly strategy?: Strategy | undefined;
  /** Override the strategy's own weights. */
  readonly weights?: { readonly [Axis in keyof Weights]?: number | undefined } | undefined;
  /** For `pareto`: the same seed gives the same plan. */
  readonly seed?: number | undefined;
  /**
   * For `pareto`: how many plans it may evaluate, which bounds its running time. With the default of 500, it was
   * measured at 20 ms for 100 jobs on 20 workers. For 1,000 jobs on 200 workers it took 150 to 300 ms, while the other
   * strategies took 12 ms.
   */
  readonly evaluationsMax?: number | undefined;
};

export type Assignment = {
  readonly job: string;
  readonly worker: string;
  /** How good the worker is by the weights, from -1 to 1, after the whole plan is applied. */
  readonly score: number;
  /** The parts of the score, each from 0 to 1. Higher is better, so `load` is the share that stays free. */
  readonly merits: Weights;
};

export type Waiting = {
  readonly job: string;
  /** Why the job waits: either the requirements that no worker meets, or that all eligible workers are busy. */
  readonly why: string;
};

export type Plan = {
  readonly strategy: Strategy;
  /** Both lists are in the order in which the jobs were assigned. */
  readonly assignments: readonly Assignment[];
  readonly waiting: readonly Waiting[];
  /** The number of plans on the Pareto front, from which this one was selected: 1 except for `pareto`. */
  readonly front: number;
};

const strategies: Readonly<Record<Strategy, Weights>> = {
  spread: { latency: 1, load: 10, trust: 1, cost: 1 },
  binpack: { latency: 1, load: -10, trust: 1, cost: 1 },
  trust: { latency: 1, load: 1, trust: 10, cost: 1 },
  cost: { latency: 1, load: 1, trust: 1, cost: 10 },
  pareto: { latency: 1, load: 1, trust: 1, cost: 1 },
};

export function plan(
  workers: readonly Worker[],
  jobs: readonly Job[],
  {
    strategy = "spread",
    weights: weightOverrides = {},
    seed = 1,
    evaluationsMax = 500,
  }: Options = {},
): Plan {
  const board = createBoard(workers, jobs);
  const defaults = strategies[strategy];
  const weights = {
    latency: weightOverrides.latency ?? defaults.latency,
    load: weightOverrides.load ?? defaults.load,
    trust: weightOverrides.trust ?? defaults.trust,
    cost: weightOverrides.cost ?? defaults.cost,
  };
  if (strategy !== "pareto") {
    const layout = layOut(board, bestHost(weights));
    return { strategy, ...toPlan(board, { layout, front: 1 }, weights) };
  }
  const seeds = [weights, ...Object.values(strategies)].map((strategy) =>
    layOut(board, bestHost(strategy)),
  );
  const best = bestOfFront(board, { weights, seeds, seed, evaluationsMax });
  return { strategy, ...toPlan(board, best, weights) };
}

/** Says in one sentence why the plan chose this worker. */
export function explainAssignment({ strategy, front }: Plan, { merits }: Assignment): string {
  const { latency, load, trust, cost } = merits;
  const rule = strategy === "pareto" ? describeFront(front) : strategyDescriptions[strategy];
  return `${strategy}: ${rule}; merits from 0 to 1: speed ${latency}, room ${load}, trust ${trust}, price ${cost}`;
}

const strategyDescriptions = {
  spread: "most room counts most",
  binpack: "least room counts most",
  trust: "trust counts most",
  cost: "a low price counts most",
};

function describeFront(front: number): string {
  return front === 1
    ? "no plan that it tried is better in any merit"
    : `the best in sum of ${front} plans that no other one beats in every merit`;
}

const rounded = (share: number): number => Math.round(share * 1000) / 1000;

function toPlan(
  board: Board,
  { layout, front }: { readonly layout: Layout; readonly front: number },
  weights: Weights,
): Omit<Plan, "strategy"> {
  // Scores describe the workers after the whole plan is applied.
  layOut(board, (_task, _hosts, index) => layout[index] ?? null);
  const assignments: Assignment[] = [];
  const waiting: Waiting[] = [];
  for (const [index, { job, hosts }] of board.tasks.entries()) {
    const host = layout[index] ?? null;
    if (host !== null) {
      const score = rounded(computeScore(host, zeroAmounts, weights));
      const merits = {
        latency: rounded(host.merits.latency),
        load: rounded(loadMerit(host, zeroAmounts)),
        trust: rounded(host.merits.trust),
        cost: rounded(host.merits.cost),
      };
      assignments.push({ job: job.id, worker: host.worker.address, score, merits });
    } else {
      waiting.push({
        job: job.id,
        why: typeof hosts === "string" ? hosts : describeBusy(hosts.length),
      });
    }
  }
  return { assignments, waiting, front };
}

function describeBusy(hostCount: number): string {
  return hostCount === 1 ? "the only one who could is busy" : `all ${hostCount} who could are busy`;
}

/** Gives each job in turn the best worker that has room for it. */
function bestHost(weights: Weights): Choose {
  return ({ job, needs }, hosts) => {
    let best: Host | null = null;
    let lowestPenalty = Number.POSITIVE_INFINITY;
    let highestScore = Number.NEGATIVE_INFINITY;
    for (const host of hosts) {
      if (!fits(needs, host.workerRoom)) continue;
      const penalty = colocationPenalty(host, job);
      const score = computeScore(host, needs, weights);
      // On a tie, the first host wins. Hosts are sorted by address.
      if (penalty < lowestPenalty || (penalty === lowestPenalty && score > highestScore)) {
        [best, lowestPenalty, highestScore] = [host, penalty, score];
      }
    }
    return best;
  };
}
