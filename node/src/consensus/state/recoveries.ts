/**
 * Each recovery begins a new range of terms (protocol.md, section 16). So terms stay usable as fencing tokens, and the term
 * of a leader or a log shows whether a recovery has abandoned it. Mandates cannot show that: an old quorum without the
 * chain goes on counting them.
 */
import type { ContractView } from "./contractView.ts";
import { type Term, term } from "./ids.ts";
import type { Replica } from "./replica.ts";

/** Terms are stored in 48 bits, which hold 281 such ranges. The contract allows 64 recoveries. */
const termsPerRecovery = 1_000_000_000_000;

/** The terms of the view's cluster lie above this one. */
export function getBaseTerm(view: ContractView | null): Term {
  return term((view?.recoveries ?? 0) * termsPerRecovery);
}

export function isAbandonedTerm(view: ContractView | null, inTerm: Term): boolean {
  return inTerm < getBaseTerm(view);
}

/** True if the term belongs to a recovery that the view does not show. */
export function isTermOfLaterRecovery(view: ContractView, inTerm: Term): boolean {
  return inTerm >= getBaseTerm(view) + termsPerRecovery;
}

export function hasAbandonedLog({ view, log }: Replica): boolean {
  return log.last.index > 0 && isAbandonedTerm(view, log.last.term);
}
