/** Checks a service's payments and an app's anchored calls against the chain. */
import type { Unobserved } from "../../clusterUnderTest.ts";
import { type Findings, onlyViolations } from "./findings.ts";

export type ChainHistory = {
  readonly payments: readonly Payment[] | Unobserved;
  readonly anchored: readonly AnchoredWrite[];
  readonly reverts: readonly TimeSpan[];
};

/** The service's last word on a payment of one wei, and what its receiver has at the end. */
export type Payment = {
  readonly to: string;
  readonly status: "pending" | "paid" | "not paid";
  readonly received: number;
};

export type TimeSpan = { readonly startedNs: number; readonly endedNs: number };

export type AnchoredWrite = TimeSpan & {
  readonly isConfirmed: boolean;
  /** An index that was committed before the call. */
  readonly indexBefore: number;
  /** The contract's anchor after the call; null if the chain was unreachable. */
  readonly anchorIndex: number | null;
};

export function checkPayments({ payments }: ChainHistory): Findings {
  if ("unseen" in payments)
    return { violations: [], unknown: [`the chain could not be queried (${payments.unseen})`] };
  return onlyViolations(
    payments.flatMap(({ to, status, received }) =>
      status === "paid" && received === 1
        ? []
        : `${to} has ${received} of 1 wei, and the service says "${status}"`,
    ),
  );
}

export function checkAnchoredWrites({ anchored, reverts }: ChainHistory): Findings {
  // One block confirms an anchor, so any revert may drop it.
  const metRevert = (write: TimeSpan) =>
    reverts.some(
      ({ startedNs, endedNs }) => startedNs < write.endedNs && endedNs > write.startedNs,
    );
  const early = anchored
    .filter((write) => write.isConfirmed && !metRevert(write))
    .filter(({ anchorIndex, indexBefore }) => anchorIndex !== null && anchorIndex <= indexBefore)
    .map(
      ({ anchorIndex, indexBefore }) =>
        `a write after entry ${indexBefore} was confirmed while the anchor was at ${anchorIndex}`,
    );
  const hasResumed = anchored.at(-1)?.isConfirmed === true;
  return onlyViolations(hasResumed ? early : [...early, "no call was confirmed after the faults"]);
}
