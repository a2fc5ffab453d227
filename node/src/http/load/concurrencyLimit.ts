/**
 * Adapts how many calls may be open at once: as many as can be served without queueing for long.
 *
 * The limit reacts to a standing queue, which is detected as in CoDel: a burst lengthens some waits in an interval, but
 * a queue that never empties lengthens even the shortest one. Then the limit is lowered by a fixed fraction. If calls are refused without such a queue, it is raised by a smaller fraction.
 *
 * @see RFC 8289 (CoDel), section 3.1; additive increase and multiplicative decrease as in RFC 5681
 */

export type ConcurrencyBounds = {
  readonly callsMin: number;
  /** The initial limit. A node that is under heavy load from the start raises it from there. */
  readonly callsInitial: number;
  readonly callsMax: number;
  /** If even the shortest wait is above this, there is a standing queue. */
  readonly targetMs: number;
  readonly intervalMs: number;
};

/**
 * How a call ended. "completed": it got its response. "overloaded": it was refused because the leader's queues are
 * full. "leaderless": there was no leader, which says nothing about queues.
 */
export type CallOutcome = "completed" | "overloaded" | "leaderless";

export type ConcurrencyLimit = {
  /** Whether one more call may start. A refusal is recorded, and may raise the limit later. */
  hasCapacity(): boolean;
  start(): void;
  end(startedMs: number, outcome: CallOutcome): void;
  inFlight(): number;
  allowed(): number;
};

const shrinkFactor = 0.8;
const growthFactor = 1.1;

export function createConcurrencyLimit(
  limits: ConcurrencyBounds,
  nowMs: () => number,
): ConcurrencyLimit {
  const { callsMin, callsInitial, callsMax, targetMs, intervalMs } = limits;
  let allowed = callsInitial;
  let inFlight = 0;
  let intervalSinceMs = nowMs();
  let shortestMs = Number.POSITIVE_INFINITY;
  let wasOverloaded = false;
  let hasRefused = false;

  function adjust(now: number): void {
    const hasStandingQueue = shortestMs > targetMs && shortestMs !== Number.POSITIVE_INFINITY;
    if (hasStandingQueue || wasOverloaded)
      allowed = Math.max(callsMin, Math.floor(allowed * shrinkFactor));
    else if (hasRefused) allowed = Math.min(callsMax, Math.ceil(allowed * growthFactor));
    intervalSinceMs = now;
    shortestMs = Number.POSITIVE_INFINITY;
    wasOverloaded = false;
    hasRefused = false;
  }

  return {
    hasCapacity() {
      if (inFlight < allowed) return true;
      hasRefused = true;
      return false;
    },
    start() {
      inFlight += 1;
    },
    end(startedMs, outcome) {
      inFlight -= 1;
      const now = nowMs();
      if (outcome === "overloaded") wasOverloaded = true;
      else if (outcome === "completed") shortestMs = Math.min(shortestMs, now - startedMs);
      if (now - intervalSinceMs >= intervalMs) adjust(now);
    },
    inFlight: () => inFlight,
    allowed: () => allowed,
  };
}
