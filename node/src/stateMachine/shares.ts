/** The owners' shares of the memory quota (owners/), and the commands with which members free them by themselves. */

import type { Store } from "../store/store.ts";
import { type ChargeReview, measureAnonymousShare, reviewCharges } from "./anonymousShare.ts";
import type { Handlers } from "./handlerTypes.ts";
import { measureOutcomes, trimOutcomes } from "./idempotency.ts";
import { reportShares, type ShareReport } from "./owners/report.ts";
import type { Quota, ShareUsage } from "./quota.ts";

export type Shares = Readonly<
  Record<"anonymous" | "idempotency" | "anonymousIdempotency", ShareUsage>
> & { report(): readonly ShareReport[] };

export function measureShares(store: Store, quota: Quota): Shares {
  return {
    anonymous: measureAnonymousShare(store, quota),
    ...measureOutcomes(store, quota),
    report: () => reportShares({ store, quota }),
  };
}

export const trimOutcomesService = "trim-idempotency-keys";
/** The result of that command if the remaining surplus is too young. */
export const trimWaits = "waits";
export const reviewChargesService = "review-charges";

/** Clients cannot request these commands. */
export const shareHandlers: Handlers = {
  [trimOutcomesService](transaction) {
    return { kind: "applied", result: trimOutcomes(transaction) ? "" : trimWaits };
  },
  [reviewChargesService](transaction, command) {
    const review = JSON.parse(command) as ChargeReview;
    if (review.keepRest) transaction.rights.requireRoot();
    return { kind: "applied", result: JSON.stringify(reviewCharges(transaction, review)) };
  },
};
