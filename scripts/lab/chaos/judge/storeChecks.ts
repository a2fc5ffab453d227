/**
 * Checks of the store. Its revisions are known from the watches.
 *
 * If a watch had not seen everything when the run ended, the missing revisions may have happened all the same.
 */
import type { StoreEvidence } from "../clients/storeClients.ts";
import { type Findings, onlyViolations } from "./findings.ts";
import { brokenLeases } from "./leases.ts";
import { faultsIn } from "./storeHistory.ts";

export function transactionsFit(store: StoreEvidence): Findings {
  const { untold, observed, operations } = store;
  if (untold === null) return onlyViolations(faultsIn(store));
  const last = Math.max(0, ...observed.keys());
  const seen = operations.filter(({ output }) => (output?.revision ?? 0) <= last);
  const unseenCount = operations.length - seen.length;
  return {
    violations: faultsIn({ ...store, operations: seen }),
    unknown:
      unseenCount === 0
        ? []
        : [
            `${unseenCount} of the transactions, after revision ${last}, which no watch told: ${untold}`,
          ],
  };
}

export function watchesTell({ wrong, untold }: StoreEvidence): Findings {
  return { violations: wrong, unknown: untold === null ? [] : [untold] };
}

export function leasesKept(store: StoreEvidence): Findings {
  const { leases, untold } = store;
  const broken = brokenLeases(leases, store, Number.POSITIVE_INFINITY);
  if (untold === null) return onlyViolations(broken);
  // The other broken leases ended late, or never: the watches may have missed the end.
  const ended = brokenLeases(leases, store, Number.NEGATIVE_INFINITY);
  const openCount = broken.length - ended.length;
  return {
    violations: ended,
    unknown:
      openCount === 0
        ? []
        : [`the end of ${openCount} of the leases, which no watch told: ${untold}`],
  };
}
