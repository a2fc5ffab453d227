/**
 * What this process knows of the contract: its newest view, and whether it has removed this member.
 */
import type { Mandate, MemberId } from "../../consensus/state/ids.ts";
import type { ChainView, MemberRecord } from "../ports.ts";

export type ContractStatus = {
  record(view: ChainView, readAtMs: number): void;
  chainView(): { readonly view: ChainView; readonly readAtMs: number } | null;
  /** null while the contract lists this member, and if it never has. */
  removal(): Removal | null;
};

export type Removal = {
  /** The mandate in which this member was first missing from the contract. */
  readonly mandate: Mandate;
  readonly was: "member" | "pending";
  /** Whether the wallet is revoked, so that it cannot register again. */
  readonly revoked: boolean;
};

export function createContractStatus(self: MemberId): ContractStatus {
  let newest: { readonly view: ChainView; readonly readAtMs: number } | null = null;
  let removal: Removal | null = null;
  return {
    record(view, readAtMs) {
      removal = detectRemoval(removal, newest?.view ?? null, view, self);
      newest = { view, readAtMs };
    },
    chainView: () => newest,
    removal: () => removal,
  };
}

/** @param known the removal known so far; a new registration ends it */
function detectRemoval(
  known: Removal | null,
  before: ChainView | null,
  now: ChainView,
  self: MemberId,
): Removal | null {
  if (findListing(now, self) !== null) return null;
  const listing = before === null ? null : findListing(before, self);
  if (listing === null) return known;
  return { mandate: now.view.mandate, was: listing.was, revoked: listing.record.revoked };
}

function findListing(
  { members, pending }: ChainView,
  self: MemberId,
): { readonly was: Removal["was"]; readonly record: MemberRecord } | null {
  const isSelf = ({ id }: MemberRecord) => id === self;
  const member = members.find(isSelf);
  if (member !== undefined) return { was: "member", record: member };
  const waiting = pending.find(isSelf);
  return waiting === undefined ? null : { was: "pending", record: waiting };
}

export function describeRemoval({ mandate, was, revoked }: Removal): string {
  const subject = was === "member" ? "member" : "registration";
  if (revoked) {
    return `nothing: this ${subject} was revoked, gone by mandate ${mandate}; its wallet cannot register again`;
  }
  const ended = was === "member" ? "removed" : "withdrawn before it was admitted,";
  return `nothing: this ${subject} was ${ended} in mandate ${mandate}; start it again to register anew`;
}
