/**
 * Looks for a walk that does harm.
 *
 * Harm takes several unlikely steps in a row, so walks from the start seldom get there. The search therefore sorts the states of
 * boots into situations, and keeps a walk to each. Most new walks continue one that led to a rare situation. The search is
 * the same whichever clause is missing.
 */
import { createRandom, type Random } from "../../../scripts/lib/random.ts";
import { type Action, play, type Walk } from "./actions.ts";
import type { Clause } from "./clauses.ts";
import { found, type Move, weights } from "./moves.ts";
import { findSubject, listSituations, topics } from "./situation.ts";
import { type Model, membersMax } from "./state.ts";
import type { Walker } from "./walker.ts";

type Waypoint = {
  readonly situation: number;
  /** The first `length` actions of this walk lead there. */
  walk: Walk;
  length: number;
  /** How many walks have come by or begun there. */
  visits: number;
  /** How many have continued this walk. */
  departures: number;
};

export type SearchResult = {
  readonly walkCount: number;
  /** The shrunk walk, and the invariant that it breaks. */
  readonly counterexample: { readonly walk: Walk; readonly harm: string } | null;
};

const actionsMax = 300;
/** After this many departures, a waypoint's walk is shrunk. With fewer boots in it, the moves more often pick the right ones. */
const departuresUntilShrinking = 12;
/** The walk may be a dead end. After this many departures, the next one that gets there replaces it. */
const departuresUntilReplacement = 300;

/** Yields each walk with the model at its end, and never ends. */
export function* generateWalks(
  seed: number,
  without: Clause | null,
): Generator<{ model: Model; walk: Walk }> {
  const random = createRandom(seed);
  const waypoints = new Map<number, Waypoint>();
  for (;;) {
    const from = random.chance(0.03) ? null : pickRare(random, waypoints.values());
    const { model, walk } = play(
      from === null ? drawStart(random) : depart(from, without),
      without,
    );
    const { actions } = walk;
    const passed = new Set([from?.situation]);
    const onAction = (action: Action) => {
      for (const situation of listSituations(model, action)) {
        if (passed.has(situation)) continue;
        passed.add(situation);
        arrive(waypoints, situation, walk);
      }
    };
    const last = actions.at(-1);
    const lastLabel = Math.max(
      membersMax,
      ...actions.map((action) => ("label" in action ? action.label : 0)),
    );
    const focus = last && findSubject(model, last);
    const walker = { model, random, actions, actionsLeft: actionsMax, lastLabel, focus, onAction };
    if (from === null) found(walker);
    makeMoves(walker, from === null ? 20 : 6);
    yield { model, walk };
  }
}

function drawStart(random: Random): Walk {
  const memberCount = random.pick([3, 3, 5] as const);
  return {
    settings: { memberCount, coldStart: random.pick(["all", "majority"] as const) },
    actions: [],
  };
}

/** Each topic gets the same share of the walks, however many situations it has. */
function pickRare(random: Random, waypoints: Iterable<Waypoint>): Waypoint | null {
  const topic = random.integer(0, topics.length - 1);
  let rarest: Waypoint | null = null;
  for (const waypoint of waypoints)
    if (
      waypoint.situation % topics.length === topic &&
      waypoint.visits < (rarest?.visits ?? Number.POSITIVE_INFINITY)
    )
      rarest = waypoint;
  return rarest;
}

function arrive(waypoints: Map<number, Waypoint>, situation: number, walk: Walk): void {
  const known = waypoints.get(situation);
  const visits = (known?.visits ?? 0) + 1;
  if (known !== undefined && known.departures < departuresUntilReplacement) known.visits = visits;
  else
    waypoints.set(situation, {
      situation,
      walk,
      length: walk.actions.length,
      visits,
      departures: 0,
    });
}

function depart(waypoint: Waypoint, without: Clause | null): Walk {
  const { situation, walk, length } = waypoint;
  const prefix = { ...walk, actions: walk.actions.slice(0, length) };
  waypoint.visits += 1;
  waypoint.departures += 1;
  if (waypoint.departures !== departuresUntilShrinking) return prefix;
  const last = prefix.actions.at(-1) as Action;
  waypoint.walk = removeActions(
    prefix,
    without,
    [12, 4, 1],
    (model, actions) => actions.at(-1) === last && listSituations(model, last).includes(situation),
  );
  waypoint.length = waypoint.walk.actions.length;
  return waypoint.walk;
}

function makeMoves(walker: Walker, count: number): void {
  const { random, actions, model } = walker;
  const moves: Move[] = [];
  for (const [move, choices] of weights)
    for (let left = random.pick(choices); left > 0; left -= 1) moves.push(move);
  for (
    let left = count;
    left > 0 && model.harm === null && actions.length < actionsMax;
    left -= 1
  ) {
    walker.actionsLeft = random.chance(0.15) ? random.integer(1, 12) : actionsMax;
    random.pick(moves)(walker);
  }
}

export function search(seed: number, without: Clause | null, walksMax: number): SearchResult {
  let walkCount = 0;
  for (const { model, walk } of generateWalks(seed, without)) {
    walkCount += 1;
    const { harm } = model;
    if (harm !== null) return { walkCount, counterexample: { walk: shrink(walk, without), harm } };
    if (walkCount >= walksMax) break;
  }
  return { walkCount, counterexample: null };
}

/** Removes actions while the same harm shows. In the end no single action can go. */
function shrink(walk: Walk, without: Clause | null): Walk {
  const { harm } = play(walk, without).model;
  const shorter = removeActions(walk, without, [16, 8, 4, 3, 2, 1], (model) => model.harm === harm);
  return shorter.actions.length < walk.actions.length ? shrink(shorter, without) : walk;
}

/** Tries once to remove each run of actions of each size. */
function removeActions(
  walk: Walk,
  without: Clause | null,
  sizes: readonly number[],
  isAsGood: (model: Model, actions: readonly Action[]) => boolean,
): Walk {
  let best = walk;
  for (const size of sizes)
    for (let at = best.actions.length - size; at >= 0; at -= Math.ceil(size / 2)) {
      const { model, walk: shorter } = play(
        { ...best, actions: best.actions.toSpliced(at, size) },
        without,
      );
      if (isAsGood(model, shorter.actions)) best = shorter;
    }
  return best;
}
