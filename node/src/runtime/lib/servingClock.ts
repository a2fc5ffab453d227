/**
 * Measures the time in which this member could serve clients as their leader. Deadlines that a client extends by a call,
 * such as a lease's, must use this clock: nobody can extend them during an outage.
 *
 * An outage is a time in which this member does not lead, is paused, or has no quorum. A leader learns only afterwards
 * that it has lost its quorum. So the clock runs on for a moment, but a deadline has passed only once a quorum has
 * confirmed the leader after it. That is the cutoff.
 *
 * The clock never runs faster than real time, so no deadline passes early. Every confirmation advances it, and the grace
 * after an outage delays the cutoff by a fixed time at most, so deadlines pass even if outages keep recurring.
 */

export type ServingClock = {
  /** It must be read several times a second. */
  nowMs(): number;
  /** Deadlines up to this time have passed. It never goes back. */
  cutoffMs(): number;
  /** How much of the last `realMs` this member has served, up to the cutoff. */
  servedMsInLast(realMs: number): number;
  /** Converts a future time of this clock to real time, assuming no further outage. */
  toRealMs(servingMs: number): number;
};

export type ServingClockOptions = {
  readonly readRealMs: () => number;
  /** The time since a quorum last confirmed this leader; Infinity if this member does not lead. */
  readonly readUnconfirmedMs: () => number;
  readonly heartbeatMs: number;
};

/** A longer time between two readings or confirmations is an outage, unless heartbeats are rarer than that. */
const gapMsMin = 1_000;
const gapHeartbeatsMin = 3;
/** Clients have this long to reconnect after an outage. etcd gives its shortest lease as much after an election. */
const graceMs = 3_000;
/** Time before the oldest remembered outage is not reported as served. */
const outagesMax = 1_000;

/** The end of an outage, on both clocks. */
type Resumption = { readonly realMs: number; readonly servingMs: number };

export function createServingClock(options: ServingClockOptions): ServingClock {
  const { readRealMs, readUnconfirmedMs, heartbeatMs } = options;
  const gapMsMax = Math.max(gapMsMin, gapHeartbeatsMin * heartbeatMs);
  const earlier: Resumption[] = [];
  let resumed: Resumption = { realMs: readRealMs(), servingMs: 0 };
  let { realMs, servingMs } = resumed;
  let cutoffMs = -graceMs;

  function update(): void {
    const [previousMs, unconfirmedMs] = [realMs, readUnconfirmedMs()];
    realMs = readRealMs();
    if (Math.max(realMs - previousMs, unconfirmedMs) > gapMsMax) {
      if (servingMs > resumed.servingMs) earlier.push(resumed);
      if (earlier.length > outagesMax) earlier.shift();
      resumed = { realMs, servingMs };
      return;
    }
    servingMs = resumed.servingMs + (realMs - resumed.realMs);
    const confirmedMs = servingMs - unconfirmedMs;
    const isInGrace = confirmedMs < resumed.servingMs + graceMs;
    cutoffMs = Math.max(cutoffMs, isInGrace ? confirmedMs - graceMs : confirmedMs);
  }

  function findServingMs(atRealMs: number): number {
    let limitMs = servingMs;
    for (const resumption of [resumed, ...earlier.toReversed()]) {
      const sinceMs = atRealMs - resumption.realMs;
      if (sinceMs >= 0) return Math.min(resumption.servingMs + sinceMs, limitMs);
      limitMs = resumption.servingMs;
    }
    return limitMs;
  }

  return {
    nowMs() {
      update();
      return servingMs;
    },
    cutoffMs() {
      update();
      return cutoffMs;
    },
    servedMsInLast(durationMs) {
      update();
      return Math.max(0, cutoffMs - findServingMs(realMs - durationMs));
    },
    toRealMs(futureMs) {
      update();
      return futureMs + (resumed.realMs - resumed.servingMs);
    },
  };
}
