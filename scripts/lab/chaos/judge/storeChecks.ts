/**
 * Checks of the store. Its revisions are known from the watches.
 *
 * If a watch had not seen everything when the run ended, the missing revisions may have happened all the same.
 */
import type { StoreEvidence } from "../clients/storeClients.ts";
import { type Findings, onlyViolations } from "./findings.ts";
import { findLeaseViolations } from "./leases.ts";
import { findStoreViolations } from "./storeHistory.ts";

export function checkTransactions(store: StoreEvidence): Findings {
  const { watchGap, observed, operations } = store;
  if (watchGap === null) return onlyViolations(findStoreViolations(store));
  const last = Math.max(0, ...observed.keys());
  const seen = operations.filter(({ output }) => (output?.revision ?? 0) <= last);
  const unseenCount = operations.length - seen.length;
  return {
    violations: findStoreViolations({ ...store, operations: seen }),
    unknown:
      unseenCount === 0
        ? []
        : [
            `${unseenCount} of the transactions, after revision ${last}, which no watch reported: ${watchGap}`,
          ],
  };
}

export function checkWatches({ wrong, watchGap }: StoreEvidence): Findings {
  return { violations: wrong, unknown: watchGap === null ? [] : [watchGap] };
}

export function checkLeases(store: StoreEvidence): Findings {
  const { leases, watchGap } = store;
  const broken = findLeaseViolations(leases, store, Number.POSITIVE_INFINITY);
  if (watchGap === null) return onlyViolations(broken);
  // The other broken leases ended late, or never: the watches may have missed the end.
  const ended = findLeaseViolations(leases, store, Number.NEGATIVE_INFINITY);
  const openCount = broken.length - ended.length;
  return {
    violations: ended,
    unknown:
      openCount === 0
        ? []
        : [`the end of ${openCount} of the leases, which no watch reported: ${watchGap}`],
  };
}
