/**
 * The cluster time at one member: the time of day that log entries, services, votes, tokens and attestation use.
 *
 * It starts at the machine's wall clock, and then advances with the monotonic clock. So it goes on while the chain is
 * idle or unreachable, and a wall clock that jumps does not move it. It follows small corrections of the wall clock
 * gradually. It jumps only on the evidence of a second source:
 *
 * - to the wall clock, if the chain or most other members confirm that. This happens after a machine was suspended.
 * - after a start with a wrong wall clock, to the other members' time, or back to the chain's.
 *
 * The chain alone never moves it forwards, because that would expire everything. Times are kept as offsets from the
 * monotonic clock, so an earlier reading can be compared with the present.
 */
import type { Block } from "../ports.ts";

export type ClusterClock = {
  /** Milliseconds since the Unix epoch. */
  nowMs(): number;
  /** Whether `timeMs` has passed, and a second time source agrees. Check this before a step that cannot be undone. */
  hasPassed(timeMs: number): boolean;
  /** The cluster time to report to other members; null until a second source has confirmed it. */
  confirmedMs(): number | null;
  /**
   * Whether the wall clock is far from the cluster time, or neither the chain nor the members have confirmed the time
   * yet.
   */
  needsEvidence(): boolean;
  /** Call this after every read of the contract, with the newest block. */
  recordBlock(block: Pick<Block, "number" | "timestampMs">): void;
  /** Records the timestamp that one RPC endpoint would give to the next block. */
  recordPendingBlock(timestampMs: number): void;
  /**
   * @param timesMs what `confirmedMs` returns at other members
   * @param memberCount how many other members there are
   */
  recordMemberTimes(timesMs: readonly number[], memberCount: number): void;
  status(): ClockStatus;
};

export type ClockStatus = {
  readonly ok: boolean;
  /** The cluster time, in ISO 8601. */
  readonly time: string;
  /** Whether the chain or another member has confirmed the cluster time since this node started. */
  readonly confirmed: boolean;
  /** How far the machine's wall clock is ahead of each source: negative if behind, null if unknown. */
  readonly aheadMs: {
    readonly cluster: number;
    readonly chain: number | null;
    readonly members: number | null;
  };
  readonly reason?: string;
};

export type MachineClocks = { readonly wallMs: () => number; readonly monotonicMs: () => number };

/** Clocks that differ by more than this disagree. */
export const toleranceMs = 60_000;
/** Smaller corrections of the wall clock are followed at once. */
const stepMsMax = 1_000;
/** The fraction by which the cluster time runs faster or slower to follow a correction larger than `stepMsMax`. */
const slewRate = 0.1;
/** A new block shows the chain's time only if the previous read of the chain was at most this long ago. */
const readGapMsMax = 120_000;
/** The monotonic clock drifts too, so an older reading of the chain does not count. */
const chainReadingMsMax = 600_000;

/** The chain's offset is between `offsetMs` and `offsetMs + slackMs`. */
type ChainReading = { readonly offsetMs: number; readonly slackMs: number; readonly atMs: number };

type State = {
  offsetMs: number;
  wallOffsetMs: number;
  /** The monotonic clock at the last update. */
  atMs: number;
  isConfirmed: boolean;
  /** Whether the chain's time has been observed at or after the cluster time. */
  isReachedByChain: boolean;
  chain: ChainReading | null;
  lastRead: { readonly number: bigint; readonly atMs: number } | null;
  members: { readonly offsetsMs: readonly number[]; readonly memberCount: number };
};

export function createClusterClock(machine: MachineClocks): ClusterClock {
  const state = initialState(machine);
  const update = () => followWallClock(state, machine);

  function nowMs(): number {
    update();
    return Math.round(state.atMs + state.offsetMs);
  }

  const hasEvidence = () => state.isConfirmed || state.isReachedByChain;
  return {
    nowMs,
    hasPassed: (timeMs) => timeMs <= nowMs() && hasEvidence(),
    confirmedMs: () => (state.isConfirmed ? nowMs() : null),
    needsEvidence() {
      update();
      return !hasEvidence() || !isWithinTolerance(state.wallOffsetMs - state.offsetMs);
    },
    recordBlock(block) {
      update();
      applyBlockTime(state, block);
    },
    recordPendingBlock(timestampMs) {
      update();
      applyPendingBlockTime(state, timestampMs);
    },
    recordMemberTimes(timesMs, memberCount) {
      update();
      state.members = { offsetsMs: timesMs.map((timeMs) => timeMs - state.atMs), memberCount };
      weighEvidence(state);
    },
    status: () => describeClock(state, nowMs()),
  };
}

function initialState({ wallMs, monotonicMs }: MachineClocks): State {
  const atMs = monotonicMs();
  const offsetMs = wallMs() - atMs;
  return {
    offsetMs,
    wallOffsetMs: offsetMs,
    atMs,
    isConfirmed: false,
    isReachedByChain: false,
    chain: null,
    lastRead: null,
    members: { offsetsMs: [], memberCount: 0 },
  };
}

const isWithinTolerance = (differenceMs: number): boolean => Math.abs(differenceMs) <= toleranceMs;

function followWallClock(state: State, { wallMs, monotonicMs }: MachineClocks): void {
  const atMs = monotonicMs();
  const slewMs = (atMs - state.atMs) * slewRate;
  state.atMs = atMs;
  state.wallOffsetMs = wallMs() - atMs;
  const differenceMs = state.wallOffsetMs - state.offsetMs;
  if (Math.abs(differenceMs) <= Math.max(stepMsMax, Math.min(slewMs, toleranceMs))) {
    state.offsetMs = state.wallOffsetMs;
  } else if (isWithinTolerance(differenceMs)) {
    state.offsetMs += Math.sign(differenceMs) * slewMs;
  }
  if (state.chain !== null && atMs - state.chain.atMs > chainReadingMsMax) state.chain = null;
}

/** The newest block of an idle chain may be of any age. Only a block that is new since the last read shows the time. */
function applyBlockTime(state: State, block: Pick<Block, "number" | "timestampMs">): void {
  const { lastRead, atMs } = state;
  state.lastRead = { number: block.number, atMs };
  if (lastRead === null || block.number <= lastRead.number) return;
  const slackMs = atMs - lastRead.atMs;
  if (slackMs > readGapMsMax) return;
  state.chain = { offsetMs: block.timestampMs - atMs, slackMs, atMs };
  weighEvidence(state);
}

/**
 * Some endpoints return the newest block instead of the pending block, however old it is. So a pending block never sets
 * the time by itself.
 */
function applyPendingBlockTime(state: State, timestampMs: number): void {
  const reading = { offsetMs: timestampMs - state.atMs, slackMs: 0, atMs: state.atMs };
  const isStale = msAheadOfChain(reading, state.offsetMs) > toleranceMs;
  if (isStale && !isWithinTolerance(msAheadOfChain(reading, state.wallOffsetMs))) return;
  state.chain = reading;
  weighEvidence(state);
}

/** How far a clock with this offset is certainly ahead of the chain; negative if it is behind. */
function msAheadOfChain(chain: ChainReading, offsetMs: number): number {
  const aheadMs = offsetMs - chain.offsetMs;
  return aheadMs < 0 ? aheadMs : Math.max(0, aheadMs - chain.slackMs);
}

function weighEvidence(state: State): void {
  if (isWallClockRight(state)) state.offsetMs = state.wallOffsetMs;
  const confirmedOffsetMs = state.isConfirmed ? null : findConfirmedOffset(state);
  if (confirmedOffsetMs !== null) {
    state.offsetMs = confirmedOffsetMs;
    state.isConfirmed = true;
  }
  if (state.chain !== null && msAheadOfChain(state.chain, state.offsetMs) <= toleranceMs) {
    state.isReachedByChain = true;
  }
}

/** Whether the wall clock has jumped, and a second source confirms its new time. */
function isWallClockRight({ offsetMs, wallOffsetMs, chain, members }: State): boolean {
  if (isWithinTolerance(wallOffsetMs - offsetMs)) return false;
  if (chain !== null) {
    const wallAheadMs = msAheadOfChain(chain, wallOffsetMs);
    const clusterAheadMs = msAheadOfChain(chain, offsetMs);
    // A development chain may have been moved into the future.
    const isChainPastWallClock = wallOffsetMs > offsetMs && wallAheadMs < 0;
    const isCloser = Math.abs(wallAheadMs) < Math.abs(clusterAheadMs);
    if (isCloser && (isWithinTolerance(wallAheadMs) || isChainPastWallClock)) return true;
    if (isWithinTolerance(clusterAheadMs)) return false;
  }
  const agreeing = members.offsetsMs.filter((other) => isWithinTolerance(wallOffsetMs - other));
  return agreeing.length > members.memberCount / 2;
}

/**
 * Finds the offset for a member that has just started.
 * @returns null while no source has responded that can confirm or correct the offset
 */
function findConfirmedOffset({ offsetMs, chain, members }: State): number | null {
  if (chain !== null && isWithinTolerance(msAheadOfChain(chain, offsetMs))) return offsetMs;
  const membersOffsetMs = median(members.offsetsMs, offsetMs);
  if (membersOffsetMs !== null)
    return isWithinTolerance(offsetMs - membersOffsetMs) ? offsetMs : membersOffsetMs;
  return chain !== null && msAheadOfChain(chain, offsetMs) > 0 ? chain.offsetMs : null;
}

/** @param tieBreaker for an even number of values, the middle value that is closer to this number is returned */
function median(values: readonly number[], tieBreaker: number): number | null {
  const sorted = values.toSorted((a, b) => a - b);
  const lower = sorted[Math.floor((sorted.length - 1) / 2)];
  const upper = sorted[Math.floor(sorted.length / 2)];
  if (lower === undefined || upper === undefined) return null;
  return Math.abs(lower - tieBreaker) <= Math.abs(upper - tieBreaker) ? lower : upper;
}

const sourceNames = {
  chain: "the chain",
  members: "the other members",
  cluster: "the cluster time",
} as const;

function describeClock(state: State, nowMs: number): ClockStatus {
  const { offsetMs, wallOffsetMs, chain, members } = state;
  const membersOffsetMs = median(members.offsetsMs, wallOffsetMs);
  const aheadMs = {
    cluster: Math.round(wallOffsetMs - offsetMs),
    chain: chain === null ? null : Math.round(msAheadOfChain(chain, wallOffsetMs)),
    members: membersOffsetMs === null ? null : Math.round(wallOffsetMs - membersOffsetMs),
  };
  const differences = (["cluster", "chain", "members"] as const).flatMap((source) => {
    const ms = aheadMs[source];
    if (ms === null || isWithinTolerance(ms)) return [];
    const seconds = Math.round(Math.abs(ms) / 1_000);
    return `${seconds} s ${ms > 0 ? "ahead of" : "behind"} ${sourceNames[source]}`;
  });
  const ok = differences.length === 0;
  return {
    ok,
    time: new Date(nowMs).toISOString(),
    confirmed: state.isConfirmed,
    aheadMs,
    ...(ok ? {} : { reason: `this machine's clock is ${differences.join(", ")}` }),
  };
}

/** The largest difference between the wall clock and a source, with its sign. */
export function largestOffsetMs({ aheadMs }: ClockStatus): number {
  return Object.values(aheadMs).reduce<number>(
    (largest, ms) => (ms !== null && Math.abs(ms) > Math.abs(largest) ? ms : largest),
    0,
  );
}
