/** What this process knows about the contract: the newest view, and whether the contract has removed this member. */
import type { Mandate, MemberId } from "../../consensus/state/ids.ts";
import type { KnownRecovery } from "../../stateMachine/backup/recovery.ts";
import type { ChainView, MemberRecord } from "../ports.ts";

export type LatestView = {
  readonly view: ChainView;
  /** When it was read from the chain. For a stored view, that is when the members that confirmed it read it. */
  readonly readAtMs: number;
  /** For a stored view, when the last of those members read it. One member that was long blind must not end the others' grace. */
  readonly lastReadAtMs?: number;
  /** Set if the view comes from the disk, because this process has not read the chain yet. */
  readonly isStored?: true;
};

/** The roles that the contract gave to workloads at a block. */
export type Grants = Pick<ChainView, "block" | "workloads">;

export type ContractStatus = {
  record(latest: LatestView): void;
  chainView(): LatestView | null;
  /** Those of the view, unless later ones are borrowed. */
  grants(): Grants | null;
  /** Takes another member's grants if they are of a later block, until this member reads the chain again. */
  borrowGrants(grants: Grants): void;
  /** null while the contract lists this member, and also if it has never listed it. */
  removal(): Removal | null;
  /** The contract's newest recovery; null if it has none. */
  recovery(): KnownRecovery | null;
};

export type Removal = {
  /** The mandate in which this member was first missing from the contract. */
  readonly mandate: Mandate;
  readonly formerRole: "member" | "pending";
  readonly tokenId: bigint;
  /** Whether the wallet is revoked, so that it cannot register again. */
  readonly revoked: boolean;
};

export function createContractStatus(self: MemberId): ContractStatus {
  let newest: LatestView | null = null;
  let grants: Grants | null = null;
  let removal: Removal | null = null;
  let joined: KnownRecovery | null = null;
  let recovery: KnownRecovery | null = null;
  return {
    record(latest) {
      const declared = latest.view.recovery ?? null;
      if (findListing(latest.view, self) !== null)
        joined = declared && { ...declared, isJoined: true };
      // An endpoint that lags must not open a new member. A declaration that the chain takes back opens the old ones.
      const isLater = declared !== null && declared.number > (joined?.number ?? 0);
      recovery = isLater ? { ...declared, isJoined: false } : joined;
      removal = detectRemoval(removal, newest?.view ?? null, latest.view, self);
      newest = latest;
      grants = latest.view;
    },
    grants: () => grants,
    borrowGrants(later) {
      if (grants !== null && later.block.number > grants.block.number) grants = later;
    },
    chainView: () => newest,
    removal: () => removal,
    recovery: () => recovery,
  };
}

/** @param knownRemoval the removal detected so far; a new registration clears it */
function detectRemoval(
  knownRemoval: Removal | null,
  previousView: ChainView | null,
  currentView: ChainView,
  self: MemberId,
): Removal | null {
  if (findListing(currentView, self) !== null) return null;
  const listing = previousView === null ? null : findListing(previousView, self);
  if (listing === null) return knownRemoval;
  return {
    mandate: currentView.view.mandate,
    formerRole: listing.formerRole,
    tokenId: listing.record.tokenId,
    revoked: listing.record.revoked,
  };
}

function findListing(
  { members, pending }: ChainView,
  self: MemberId,
): { readonly formerRole: Removal["formerRole"]; readonly record: MemberRecord } | null {
  const isSelf = ({ id }: MemberRecord) => id === self;
  const member = members.find(isSelf);
  if (member !== undefined) return { formerRole: "member", record: member };
  const pendingMember = pending.find(isSelf);
  return pendingMember === undefined ? null : { formerRole: "pending", record: pendingMember };
}

export function describeRemoval({ mandate, formerRole, revoked }: Removal): string {
  const subject = formerRole === "member" ? "member" : "registration";
  if (revoked) {
    return `nothing: this ${subject} was revoked, and is no longer listed in mandate ${mandate}; its wallet cannot register again`;
  }
  const ended = formerRole === "member" ? "removed" : "withdrawn before it was admitted,";
  return `nothing: this ${subject} was ${ended} in mandate ${mandate}; restart it to register again`;
}
