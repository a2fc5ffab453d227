/**
 * Decides when the contract is read, as RPC providers meter calls.
 *
 * The node reads once in each `pollMs`. An event makes it read sooner, and then less and less often. Events can repeat
 * forever, and outsiders can cause some, so these early reads have budgets. Each cause has its own, so that no flood of
 * hints can delay an election. Regular reads refill the budgets slowly, and a new mandate fills them once its leader
 * serves. The mandate alone is not enough, because members keep electing new leaders while a cold start waits.
 */
import { chooseWaitPauseMs } from "../../runtime/lib/waitPause.ts";
import type { RefreshCause } from "../../runtime/memberTypes.ts";

export type PollInterval = {
  /** The time from the last read to the next. */
  pauseMs(): number;
  /** Call this when a read starts, to charge it to its cause. @returns whether nobody is waiting for it */
  startRead(): boolean;
  recordRead(isUnreachable: boolean): void;
  /** @param isBeginning it is a genesis or a cold start, which ends a standstill */
  recordNewMandate(isBeginning: boolean): void;
  /** Asks for a read at once, and for frequent reads after it. */
  request(cause: RefreshCause): void;
  isRequested(): boolean;
  /** Polls frequently for a while. Anyone who can reach this node can trigger it. */
  hint(): void;
};

/** The pause while a change is expected. */
export const fastPollMs = 500;
/** While endpoints are unreachable, the pauses double up to `early`, and then grow slowly up to `late`. */
const backoffMsMax = { early: 5_000, late: 30_000 } as const;
const hintEveryMs = 10_000;
/** A timed read after such a pause is not urgent. */
export const routinePauseMs = 5_000;

/** The early reads that each cause can save up. `wait` covers one wait of any length. */
const fullBudgets = { change: 30, doubt: 60, hint: 90, wait: 180 };
/** Each mandate has cost gas, and leaves at least this budget for seeing the next one. */
const changeReadsPerMandate = 5;
type Cause = keyof typeof fullBudgets;
const causes = Object.keys(fullBudgets) as readonly Cause[];
/** `cause` is null if no budget pays for the read. */
type NextRead = { readonly pauseMs: number; readonly cause: Cause | null };

/**
 * @param options.pollMs the longest pause while endpoints respond
 * @param options.isCalm whether no change is expected
 */
export function createPollInterval(options: {
  readonly pollMs: number;
  readonly isCalm: () => boolean;
}): PollInterval {
  const { pollMs, isCalm } = options;
  const shortestPauseMs = Math.min(fastPollMs, pollMs);
  let budgets = { ...fullBudgets };
  let isRefillDue = false;
  /** The causes that have lacked a budget since the last read. */
  const overBudget = new Set<Cause>();
  let requested: NextRead | null = null;
  let outage: { readonly sinceMs: number; readonly backoffMs: number } | null = null;
  let waitingSinceMs: number | null = null;
  let lastEventMs = performance.now();
  let lastReadMs = performance.now();
  let overBudgetPauseMs: number | null = null;

  function planNextRead(): NextRead {
    const nowMs = performance.now();
    if (!isCalm()) waitingSinceMs ??= nowMs;
    else if (waitingSinceMs !== null) [waitingSinceMs, lastEventMs] = [null, nowMs];
    if (isRefillDue && waitingSinceMs === null)
      [budgets, isRefillDue] = [{ ...fullBudgets }, false];
    if (requested !== null) return requested;
    if (outage !== null) {
      const { late } = backoffMsMax;
      const pauseMs = chooseWaitPauseMs(nowMs - outage.sinceMs, outage.backoffMs, late);
      const regularMs = Math.max(pauseMs, Math.min(pollMs, late));
      return chooseEarliest(regularMs, { wait: pauseMs });
    }
    return chooseEarliest(pollMs, {
      hint: Math.max(shortestPauseMs, (nowMs - lastEventMs) / 2),
      wait:
        waitingSinceMs === null
          ? pollMs
          : chooseWaitPauseMs(nowMs - waitingSinceMs, shortestPauseMs, pollMs),
    });
  }

  function chooseEarliest(regularMs: number, early: Partial<Record<Cause, number>>): NextRead {
    let next: NextRead = { pauseMs: regularMs, cause: null };
    for (const cause of causes) {
      const pauseMs = early[cause] ?? regularMs;
      if (budgets[cause] >= 1 && pauseMs < next.pauseMs) next = { pauseMs, cause };
    }
    return next;
  }

  /**
   * Without a budget, an event only brings the regular read forward. A change of members needs a quorum that has read
   * at about the same time (protocol.md, 11.6), and each member's read is an event for the others. They fall into step,
   * because this pause is below half of the regular one. It is random, so that they also meet if the events never stop.
   */
  function advanceRegularRead(cause: Cause): void {
    overBudget.add(cause);
    if (outage !== null) return;
    overBudgetPauseMs ??= Math.min(pollMs, 60_000) * (0.4 + 0.1 * Math.random());
    if (performance.now() - lastReadMs >= overBudgetPauseMs)
      requested ??= { pauseMs: overBudgetPauseMs, cause: null };
  }

  return {
    pauseMs: () => planNextRead().pauseMs,
    isRequested: () => requested !== null,
    startRead() {
      const { pauseMs, cause } = planNextRead();
      if (cause !== null) budgets[cause] -= 1;
      else if (pauseMs >= pollMs || (waitingSinceMs === null && outage === null)) {
        // An endless stream of one event brings every read forward, which must not starve the other causes.
        for (const each of causes.filter((one) => pauseMs >= pollMs || !overBudget.has(one)))
          budgets[each] = Math.min(fullBudgets[each], budgets[each] + 1 / causes.length);
      }
      overBudget.clear();
      [requested, overBudgetPauseMs, lastReadMs] = [null, null, performance.now()];
      return pauseMs >= routinePauseMs;
    },
    recordRead(isUnreachable) {
      const nowMs = performance.now();
      if (outage !== null && !isUnreachable) lastEventMs = nowMs;
      const backoffMs = Math.min((outage?.backoffMs ?? shortestPauseMs) * 2, backoffMsMax.early);
      outage = isUnreachable ? { sinceMs: outage?.sinceMs ?? nowMs, backoffMs } : null;
    },
    recordNewMandate(isBeginning) {
      isRefillDue = true;
      budgets.change = Math.max(budgets.change, changeReadsPerMandate);
      if (!isBeginning) return;
      budgets = { ...fullBudgets };
      waitingSinceMs = null;
    },
    request(cause) {
      if (budgets[cause] < 1) return advanceRegularRead(cause);
      requested = { pauseMs: 0, cause };
      // A wait has its own pace.
      if (waitingSinceMs === null) lastEventMs = performance.now();
    },
    hint() {
      if (budgets.hint < 1) advanceRegularRead("hint");
      else if (performance.now() - lastEventMs >= hintEveryMs) lastEventMs = performance.now();
    },
  };
}
