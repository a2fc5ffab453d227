/** What may happen to a cluster, and how often. */
import type { Draft } from "./cluster.ts";

/** How often each kind may happen at most. */
export type Bounds = {
  /** New mandates of the contract: elections, cold starts, changes of members. */
  readonly mandates: number;
  /** Elections that take effect before the contract has recorded them. */
  readonly elections: number;
  /** Higher terms that leaders take because others block them. */
  readonly terms: number;
  readonly writes: number;
  readonly reads: number;
  readonly restarts: number;
  /** Conversations that break off. */
  readonly cuts: number;
  /** Messages that arrive long after their conversation. */
  readonly delays: number;
  /** Disks that stop writing. */
  readonly stalls: number;
  /** Endpoints that show a past mandate. */
  readonly lags: number;
  /** A bad host starts a boot on a wrong disk, or beside another boot. */
  readonly copies: number;
  /** A bad host shows its own node a false contract. */
  readonly lies: number;
  readonly joiners: number;
  /** Members that ask to leave. */
  readonly leavers: number;
  readonly suspensions: number;
  /** Further mandates, which a leader requests while it does not hear some members. */
  readonly absences: number;
  /** The same, after the owner has permitted a cold start without these members. */
  readonly permits: number;
  /** A bad host copies its disk for later. That alone does not make a permit unsafe. */
  readonly backups: number;
};
export type Cost = keyof Bounds;

export type Option = {
  /** Identifies it among all that may happen next. A schedule is a list of these texts. */
  readonly text: string;
  readonly costs: readonly Cost[];
  /** Returns false if it has no effect. */
  readonly change: (draft: Draft) => unknown;
};

const nothing: Bounds = {
  mandates: 0,
  elections: 0,
  terms: 0,
  writes: 0,
  reads: 0,
  restarts: 0,
  cuts: 0,
  delays: 0,
  stalls: 0,
  lags: 0,
  copies: 0,
  lies: 0,
  joiners: 0,
  leavers: 0,
  suspensions: 0,
  absences: 0,
  permits: 0,
  backups: 0,
};

/** Kinds that are not named do not happen. */
export const boundsOf = (some: Partial<Bounds>): Bounds => ({ ...nothing, ...some });

/** One of each kind. */
export const everything = Object.fromEntries(
  countsIn(nothing).map(([cost]) => [cost, 1]),
) as Bounds;

export function spend(left: Bounds, costs: readonly Cost[]): Bounds {
  if (costs.length === 0) return left;
  const rest = { ...left };
  for (const cost of costs) rest[cost] -= 1;
  return rest;
}

/** Raises the smallest bound that is not zero by one. */
export function widen(bounds: Bounds): Bounds {
  const possible = countsIn(bounds).filter(([, count]) => count > 0);
  const [cost, count] = possible.reduce((least, one) => (one[1] < least[1] ? one : least));
  return { ...bounds, [cost]: count + 1 };
}

export function describeBounds(bounds: Bounds): string {
  const possible = countsIn(bounds).filter(([, count]) => count > 0);
  return possible.map(([cost, count]) => `${cost} ${count}`).join(", ");
}

function countsIn(bounds: Bounds): readonly [Cost, number][] {
  return Object.entries(bounds) as [Cost, number][];
}
