/**
 * Checks in O(n log n) whether a history of one counter is linearizable.
 *
 * Each increment adds a different number, so the values determine the order. An operation's response gives its
 * position. An increment whose response was lost gets its position from the log, or has none. This order is a
 * linearization if and only if no operation that ended before another began comes after it. The general search
 * (`linearizability.ts`) agrees, on histories that are short enough for it.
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

/** @returns pairs in which the first ended before the second began, but shows a later value */
export function findOrderViolations(
  history: readonly OrderedOperation[],
): readonly OrderViolation[] {
  const byInvocation = [...history].sort((a, b) => a.invoked - b.invoked);
  const byReturn = [...history].sort((a, b) => a.returned - b.returned);
  const violations: OrderViolation[] = [];
  let returned = 0;
  let furthest: OrderedOperation | null = null;
  for (const later of byInvocation) {
    for (let next = byReturn[returned]; next !== undefined; next = byReturn[returned]) {
      if (next.returned >= later.invoked) break;
      if (furthest === null || next.after > furthest.after) furthest = next;
      returned += 1;
    }
    // An increment comes after every value that was seen before it; a read may see the same again.
    if (furthest !== null && later.before < furthest.after) {
      violations.push({ earlier: furthest, later });
    }
  }
  return violations;
}

/** @returns increments that claim the same step of the counter as another */
export function findOverlaps(history: readonly OrderedOperation[]): readonly OrderViolation[] {
  const steps = history
    .filter(({ kind }) => kind === "increment")
    .sort((a, b) => a.before - b.before);
  return steps.flatMap((later, at) => {
    const earlier = steps[at - 1];
    return earlier !== undefined && later.before < earlier.after ? [{ earlier, later }] : [];
  });
}
