/** Figures of a run, second by second and fault by fault. */
import { isWrite, type Operation } from "../history.ts";
import type { FaultRecord } from "../nemesis.ts";

export type Second = {
  /** Writes that were acknowledged in this second. `reads` counts reads in the same way. */
  readonly writes: number;
  readonly reads: number;
  /** Operations that definitely failed in this second. `unknown` counts those with an unknown outcome. */
  readonly failed: number;
  readonly unknown: number;
};

const nsPerSecond = 1e9;

/** @param lengthNs the run's length; the last second may be partial */
export function countPerSecond(
  operations: readonly Operation[],
  lengthNs: number,
): readonly Second[] {
  const emptySecond: Second = { writes: 0, reads: 0, failed: 0, unknown: 0 };
  const seconds = Array.from({ length: Math.ceil(lengthNs / nsPerSecond) }, () => ({
    ...emptySecond,
  }));
  for (const operation of operations) {
    const second = seconds[Math.floor(operation.completedNs / nsPerSecond)];
    if (second === undefined) continue;
    if (operation.outcome === "ok") second[isWrite(operation) ? "writes" : "reads"] += 1;
    else second[operation.outcome] += 1;
  }
  return seconds;
}

/** How well clients were served. */
export type Availability = {
  readonly writesAcknowledged: number;
  readonly runSeconds: number;
  /** Seconds in which a write was acknowledged. */
  readonly servedSeconds: number;
  /** The longest time without an acknowledged write. */
  readonly longestSilenceMs: number;
};

export function measureAvailability(
  operations: readonly Operation[],
  lengthNs: number,
): Availability {
  const seconds = countPerSecond(operations, lengthNs);
  const completionTimes = operations
    .filter((operation) => operation.outcome === "ok" && isWrite(operation))
    .map(({ completedNs }) => completedNs)
    .sort((a, b) => a - b);
  return {
    writesAcknowledged: completionTimes.length,
    runSeconds: seconds.length,
    servedSeconds: seconds.filter(({ writes }) => writes > 0).length,
    longestSilenceMs: longestGap([0, ...completionTimes]) / 1e6,
  };
}

export type Recovery = {
  readonly name: string;
  /** Ms from the injection until a later write to an unaffected node was acknowledged. */
  readonly fromStartMs: number | null;
  /** Ms from the beginning of the healing until a later write was acknowledged. */
  readonly fromHealMs: number | null;
  /** The longest time without an acknowledged write, from the injection until the cluster was healthy. */
  readonly silentMs: number;
  /** Ms from the end of the healing until every node served. */
  readonly wellMs: number | null;
};

export function measureRecoveries(
  operations: readonly Operation[],
  faultRecords: readonly FaultRecord[],
): readonly Recovery[] {
  const writes = operations
    .filter((operation) => operation.outcome === "ok" && isWrite(operation))
    .sort((a, b) => a.completedNs - b.completedNs);
  return faultRecords
    .filter(({ skipped }) => skipped === null)
    .map((fault) => measureRecovery(writes, fault));
}

/** @param writes the acknowledged writes, in order of completion */
function measureRecovery(writes: readonly Operation[], fault: FaultRecord): Recovery {
  const { name, startedNs, healNs, healedNs, wellNs: healthyNs, affected } = fault;
  const findFirstWriteAfter = (ns: number, onlyUnaffectedNodes: boolean) =>
    writes.find(
      ({ askedNs: invokedNs, node }) =>
        invokedNs >= ns && !(onlyUnaffectedNodes && affected.some((each) => each === node)),
    );
  const sinceMs = (ns: number, first: Operation | undefined) =>
    first === undefined ? null : (first.completedNs - ns) / 1e6;
  const areAllWritersAffected =
    affected.length > 0 && writes.every(({ node }) => affected.some((each) => each === node));
  const endNs = healthyNs ?? healedNs;
  const times = writes
    .map(({ completedNs }) => completedNs)
    .filter((ns) => ns > startedNs && ns < endNs);
  return {
    name,
    fromStartMs: sinceMs(startedNs, findFirstWriteAfter(startedNs, !areAllWritersAffected)),
    fromHealMs: sinceMs(healNs, findFirstWriteAfter(healNs, false)),
    silentMs: longestGap([startedNs, ...times, endNs]) / 1e6,
    wellMs: healthyNs === null ? null : (healthyNs - healedNs) / 1e6,
  };
}

export function longestGap(ascending: readonly number[]): number {
  let longest = 0;
  for (let index = 1; index < ascending.length; index += 1) {
    longest = Math.max(longest, (ascending[index] ?? 0) - (ascending[index - 1] ?? 0));
  }
  return longest;
}

export type Spread = { readonly min: number; readonly median: number; readonly max: number };

/** `null` if there are no values. */
export function computeSpread(values: readonly (number | null)[]): Spread | null {
  const ascending = values.filter((value) => value !== null).sort((a, b) => a - b);
  const [min, max] = [ascending[0], ascending.at(-1)];
  if (min === undefined || max === undefined) return null;
  const middle = ascending.length / 2;
  const low = ascending[Math.ceil(middle) - 1] ?? min;
  const high = ascending[Math.floor(middle)] ?? max;
  return { min, median: (low + high) / 2, max };
}
