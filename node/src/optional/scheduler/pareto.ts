/**
 * Searches over whole placements (layouts), instead of placing jobs greedily. So one job can leave room for a later
 * job, and a worse choice for one job can allow a better choice for another.
 */

import { type Board, type Choose, type Layout, layOut, type Task } from "./board.ts";
import { evolve, type Fitness, type Solution } from "./nsga2.ts";
import { fits, zeroAmounts } from "./room.ts";
import { colocationPenalty, type Host, loadMerit } from "./score.ts";
import type { Weights } from "./types.ts";

type Search = {
  readonly weights: Weights;
  /** The initial layouts. None of them is better than the result in every merit. */
  readonly seeds: readonly Layout[];
  readonly seed: number;
  readonly evaluationsMax: number;
};

/** Large enough for four objectives (merits), and small enough to allow many generations. */
const populationSize = 40;

/** @returns the best layout by the weights on the Pareto front, and the size of that front */
export function bestOfFront(
  board: Board,
  { weights, seeds, seed, evaluationsMax }: Search,
): { readonly layout: Layout; readonly front: number } {
  const random = createRandom(seed);
  const evaluate = (preferredLayout: Layout): Solution<Layout> => {
    const genes = layOut(board, choosePreferredOrNext(preferredLayout));
    return { genes, ...computeFitness(board, genes, weights) };
  };
  const breed = (mother: Layout, father: Layout): Layout =>
    mother.map((host, index) => {
      if (random() < 1 / mother.length) return pickRandomHost(board.tasks[index], random);
      return random() < 0.5 ? host : (father[index] ?? null);
    });
  const front = evolve({ seeds, evaluate, breed, random, populationSize, evaluationsMax });
  const [best] = front.toSorted((a, b) => sum(b.merits) - sum(a.merits));
  return { layout: best?.genes ?? [], front: front.length };
}

/** Follows a preferred layout. A job whose preferred host is full goes to the next host with room. */
function choosePreferredOrNext(preferredLayout: Layout): Choose {
  return ({ needs }, hosts, index) => {
    const preferred = preferredLayout[index] ?? null;
    if (preferred !== null && fits(needs, preferred.workerRoom)) return preferred;
    const startIndex = preferred === null ? 0 : hosts.indexOf(preferred);
    for (let step = 0; step < hosts.length; step += 1) {
      const host = hosts[(startIndex + step) % hosts.length];
      if (host !== undefined && fits(needs, host.workerRoom)) return host;
    }
    return null;
  };
}

/** Evaluates a layout, which must be the one that was last applied to the board. */
function computeFitness({ tasks }: Board, layout: Layout, weights: Weights): Fitness {
  const waiting = new Map<number, number>();
  let [penalty, placed, latency, load, trust, cost] = [0, 0, 0, 0, 0, 0];
  for (const [index, { job }] of tasks.entries()) {
    const host = layout[index] ?? null;
    waiting.set(job.priority, (waiting.get(job.priority) ?? 0) + (host === null ? 1 : 0));
    if (host === null) continue;
    placed += 1;
    penalty += colocationPenalty(host, job);
    latency += host.merits.latency;
    load += loadMerit(host, zeroAmounts);
    trust += host.merits.trust;
    cost += host.merits.cost;
  }
  const mean = (weightedSum: number): number =>
    Math.round((weightedSum / (placed || 1)) * 1e9) / 1e9;
  return {
    // Tasks are sorted by priority, so these entries are too.
    violations: [...waiting.values(), penalty],
    merits: [
      mean(weights.latency * latency),
      mean(weights.load * load),
      mean(weights.trust * trust),
      mean(weights.cost * cost),
    ],
  };
}

function pickRandomHost(task: Task | undefined, random: () => number): Host | null {
  if (task === undefined || typeof task.hosts === "string") return null;
  return task.hosts[Math.floor(random() * task.hosts.length)] ?? null;
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

/** Mulberry32 (Tommy Ettinger, public domain): the same seed gives the same numbers at every member. */
function createRandom(seed: number): () => number {
  let state = seed | 0;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}
