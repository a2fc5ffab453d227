/**
 * Checks of the store, based on the revisions that the watches reported.
 *
 * If a watch was still behind when the run ended, the revisions that it did not report may exist all the same.
 */
import type { StoreEvidence } from "../clients/storeClients.ts";
import { type Findings, onlyViolations } from "./findings.ts";
import { findLeaseViolations } from "./leases.ts";
import { findStoreViolations } from "./storeHistory.ts";

export function checkTransactions(store: StoreEvidence): Findings {
  const { watchGap, observed, operations } = store;
  if (watchGap === null) return onlyViolations(findStoreViolations(store));
  const lastRevision = Math.max(0, ...observed.keys());
  const checkableOperations = operations.filter(
    ({ output }) => (output?.revision ?? 0) <= lastRevision,
  );
  const unseenCount = operations.length - checkableOperations.length;
  return {
    violations: findStoreViolations({ ...store, operations: checkableOperations }),
    unknown:
      unseenCount === 0
        ? []
        : [
            `${unseenCount} of the transactions could not be checked, because no watch reported revisions after ${lastRevision}: ${watchGap}`,
          ],
  };
}

export function checkWatches({ violations, watchGap }: StoreEvidence): Findings {
  return { violations, unknown: watchGap === null ? [] : [watchGap] };
}

export function checkLeases(store: StoreEvidence): Findings {
  const { leases, watchGap } = store;
  const possibleViolations = findLeaseViolations(leases, store, Number.POSITIVE_INFINITY);
  if (watchGap === null) return onlyViolations(possibleViolations);
  // Count only the violations that are certain. A lease that seems never to expire may have expired after the watches'
  // last event.
  const certainViolations = findLeaseViolations(leases, store, Number.NEGATIVE_INFINITY);
  const inconclusiveCount = possibleViolations.length - certainViolations.length;
  return {
    violations: certainViolations,
    unknown:
      inconclusiveCount === 0
        ? []
        : [`no watch reported the expiry of ${inconclusiveCount} of the leases: ${watchGap}`],
  };
}
