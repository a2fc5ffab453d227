/**
 * Generates a random schedule: which faults are injected, when, on which nodes and for how long. It depends only on the
 * seed, and is fixed before the run starts.
 *
 * Invariant: only one fault is active at a time, and the next one starts only after the members affected by the
 * previous one have recovered. So at most one member at a time is rolled back, wiped or cloned. The fault model
 * (node/src/consensus/protocol.md, section 1) allows that in clusters of three or more.
 */
import { createRandom, type Random } from "../../../lib/random.ts";
import type { Fault, TargetKind } from "../faults/fault.ts";

export type PlannedFault = {
  readonly number: number;
  readonly fault: Fault;
  /**
   * The planned start, counted from when the clients started. The fault is delayed if the cluster needs longer to
   * recover.
   */
  readonly atMs: number;
  readonly holdMs: number;
  readonly target: TargetKind;
  /** How many positions a follower is after the leader. */
  readonly offset: number;
  readonly seed: number;
};

export type ScheduleOptions = {
  readonly seed: number;
  readonly faults: readonly Fault[];
  readonly nodeCount: number;
  readonly durationMs: number;
  /** Whether to run each fault exactly once, for its minimum duration, regardless of `durationMs`. */
  readonly each: boolean;
  /** Whether the featured faults come first, so that a run of a minute has them all. Later, every second fault is one. */
  readonly prefersFeatured?: boolean;
};

/** A period without faults at the beginning and the end of a run, which is the baseline for its figures. */
const baselineMs = 2_000;
const quietMs = { min: 500, max: 1_500 } as const;
/** The typical recovery time, used only for planning. The next fault always waits for the actual recovery. */
const recoveryMs = 700;
/** The maximum share of a run that one fault may take, so that there is time for other faults. */
const shareMax = 1 / 6;

export function drawSchedule(options: ScheduleOptions): readonly PlannedFault[] {
  const { seed, nodeCount, durationMs, each } = options;
  const eligibleFaults = options.faults.filter(
    ({ nodesMin, holdMs: [min] }) =>
      nodesMin <= nodeCount && (each || min <= durationMs * shareMax),
  );
  const random = createRandom(seed);
  const planned: PlannedFault[] = [];
  const byKind = Map.groupBy(
    eligibleFaults,
    ({ isFeatured }) => options.prefersFeatured === true && !each && isFeatured === true,
  );
  const decks = [true, false].flatMap((isFeatured) => {
    const faults = byKind.get(isFeatured);
    return faults === undefined ? [] : [createDeck(faults, random)];
  });
  let atMs = baselineMs;
  while (each ? planned.length < eligibleFaults.length : atMs < durationMs - baselineMs) {
    const isOpening = planned.length < (byKind.get(true)?.length ?? 0);
    const fault = decks[isOpening ? 0 : planned.length % decks.length]?.();
    if (fault === undefined) break;
    const next = drawPlannedFault(fault, {
      random,
      nodeCount,
      atMs,
      each,
      number: planned.length + 1,
    });
    planned.push(next);
    const quiet = each ? 0 : random.integer(quietMs.min, quietMs.max);
    atMs += next.holdMs + recoveryMs + quiet;
  }
  return planned.filter(
    (plannedFault) => each || plannedFault.atMs + plannedFault.holdMs < durationMs,
  );
}

/** @returns a function that draws the faults in random order, and repeats none before all have been drawn */
function createDeck(faults: readonly Fault[], random: Random): () => Fault | undefined {
  let remainingFaults: Fault[] = [];
  return () => {
    if (remainingFaults.length === 0) remainingFaults = shuffle(faults, random);
    return remainingFaults.pop();
  };
}

type DrawOptions = {
  readonly random: Random;
  readonly nodeCount: number;
  readonly atMs: number;
  readonly each: boolean;
  readonly number: number;
};

function drawPlannedFault(
  fault: Fault,
  { random, nodeCount, atMs, each, number }: DrawOptions,
): PlannedFault {
  const [min, max] = fault.holdMs;
  const target = random.pick(fault.targets);
  const offset = target === "follower" ? random.integer(1, Math.max(1, nodeCount - 1)) : 0;
  const drawnMs = random.integer(min, max);
  const seed = random.integer(0, 2 ** 31);
  return { number, fault, atMs, holdMs: each ? min : drawnMs, target, offset, seed };
}

/** The Fisher-Yates shuffle. */
function shuffle<T>(from: readonly T[], random: Random): T[] {
  const list = [...from];
  for (let last = list.length - 1; last > 0; last -= 1) {
    const other = random.integer(0, last);
    [list[last], list[other]] = [list[other] as T, list[last] as T];
  }
  return list;
}

export function describeTarget({
  target,
  offset,
}: Pick<PlannedFault, "target" | "offset">): string {
  return target === "follower" ? `follower ${offset}` : target;
}
