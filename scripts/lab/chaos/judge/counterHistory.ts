/**
 * Checks in O(n log n) whether a history of one counter is linearizable.
 *
 * Each increment adds a different number, so the counter values determine the order. An operation's response gives its
 * position in that order. An increment whose response was lost gets its position from the log, or has no position if it
 * is not in the log. This order is a linearization if and only if it never puts an operation after one that began after
 * it ended. The general search (`linearizability.ts`) gives the same result on histories that are short enough for it.
 */

/** One operation with its place in the order of values. */
export type OrderedOperation = {
  readonly id: number;
  readonly kind: "increment" | "read";
  /** The counter before and after the operation took effect; equal for a read. */
  readonly before: number;
  readonly after: number;
  readonly invoked: number;
  /** Infinite if there was no response. */
  readonly returned: number;
};

export type OrderViolation = {
  readonly earlier: OrderedOperation;
  readonly later: OrderedOperation;
};

/** @returns pairs of operations in which the first ended before the second began, but saw a later counter value */
export function findOrderViolations(
  history: readonly OrderedOperation[],
): readonly OrderViolation[] {
  const byInvocation = [...history].sort((a, b) => a.invoked - b.invoked);
  const byReturn = [...history].sort((a, b) => a.returned - b.returned);
  const violations: OrderViolation[] = [];
  let returnedCount = 0;
  let highestReturned: OrderedOperation | null = null;
  for (const later of byInvocation) {
    for (let next = byReturn[returnedCount]; next !== undefined; next = byReturn[returnedCount]) {
      if (next.returned >= later.invoked) break;
      if (highestReturned === null || next.after > highestReturned.after) highestReturned = next;
      returnedCount += 1;
    }
    // An increment must come after every value that was returned before it began. A read may return the same value
    // again.
    if (highestReturned !== null && later.before < highestReturned.after) {
      violations.push({ earlier: highestReturned, later });
    }
  }
  return violations;
}

/** @returns pairs of increments whose ranges from `before` to `after` overlap */
export function findOverlaps(history: readonly OrderedOperation[]): readonly OrderViolation[] {
  const increments = history
    .filter(({ kind }) => kind === "increment")
    .sort((a, b) => a.before - b.before);
  return increments.flatMap((later, index) => {
    const earlier = increments[index - 1];
    return earlier !== undefined && later.before < earlier.after ? [{ earlier, later }] : [];
  });
}
