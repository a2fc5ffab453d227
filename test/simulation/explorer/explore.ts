/**
 * Tries every order of what may happen next to a cluster, breadth first, and visits equal clusters once. So the first
 * violation that it finds is one of the shortest.
 */
import { Violation } from "../oracle/violation.ts";
import type { Cluster } from "./cluster.ts";
import { fingerprintCluster } from "./fingerprint.ts";
import { listMoves } from "./moves.ts";
import { type Bounds, spend } from "./option.ts";
import { findTwins, isMirrored } from "./symmetry.ts";

export type Exploration = {
  readonly bounds: Bounds;
  /** The broken invariant, with details. */
  readonly violation: string | null;
  /** The moves that led to the violation. */
  readonly moves: readonly string[];
  readonly states: number;
  readonly steps: number;
  /** Everything that takes up to this many moves was tried. */
  readonly depth: number;
  /** Nothing within the bounds is left to try. */
  readonly isComplete: boolean;
  readonly seconds: number;
};

/** One of the shortest paths to a cluster. */
type Path = { readonly before: Path | null; readonly text: string };
type Reached = { readonly way: Path | null; readonly cluster: Cluster; readonly left: Bounds };

/**
 * Maximum number of clusters to continue from at each depth, to limit memory. If there are more, only a sample is
 * used: the search goes deeper, but is not complete.
 */
const widthMax = 20_000;
/** Maximum number of clusters to remember; then the search ends. */
const statesMax = 2_000_000;

export function explore(
  from: Cluster,
  bounds: Bounds,
  isOver: () => boolean = () => false,
): Exploration {
  const seen = new Set([fingerprintCluster(from, bounds)]);
  let level: readonly Reached[] = [{ way: null, cluster: from, left: bounds }];
  const twins = findTwins(from);
  let steps = 0;
  let depth = 0;
  let isWhole = true;
  const startedMs = performance.now();
  const endWith = (violation: string | null, path: Path | null, isComplete: boolean) => {
    const seconds = (performance.now() - startedMs) / 1_000;
    const moves = movesTo(path);
    return { bounds, violation, moves, states: seen.size, steps, depth, isComplete, seconds };
  };
  while (level.length > 0) {
    let next: Reached[] = [];
    let nth = 1;
    let fresh = 0;
    for (const { way: path, cluster, left } of level) {
      if (isOver() || seen.size > statesMax) return endWith(null, null, false);
      for (const { text, costs, after } of listMoves(cluster, left)) {
        steps += 1;
        if (twins.some((pair) => isMirrored(pair, cluster, after))) continue;
        const longer: Path = { before: path, text };
        if (after instanceof Violation) return endWith(after.message, longer, false);
        const rest = spend(left, costs);
        const fingerprint = fingerprintCluster(after, rest);
        if (seen.has(fingerprint)) continue;
        seen.add(fingerprint);
        fresh += 1;
        if (fresh % nth === 0) next.push({ way: longer, cluster: after, left: rest });
        if (next.length < widthMax) continue;
        next = next.filter((_, at) => at % 2 === 1);
        nth *= 2;
      }
    }
    if (isWhole) depth += 1;
    isWhole &&= nth === 1;
    level = next;
  }
  return endWith(null, null, isWhole);
}

function movesTo(path: Path | null): readonly string[] {
  const moves: string[] = [];
  for (let at = path; at !== null; at = at.before) moves.push(at.text);
  return moves.reverse();
}
