/**
 * The membership contract as the core sees it: its state, and what reading it returns. The calls that change it are
 * in the files beside this one, which are named after the contract's sources.
 */

import type { Anchor } from "../../../node/src/consensus/checkpoints/checkpoint.ts";
import { hashBeginning } from "../../../node/src/consensus/state/beginning.ts";
import type { ContractView } from "../../../node/src/consensus/state/contractView.ts";
import {
  type Digest,
  type Hash,
  type Mandate,
  type MemberId,
  mandate,
} from "../../../node/src/consensus/state/ids.ts";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import {
  createRoster,
  type Member,
  type Roster,
} from "../../../node/src/consensus/state/roster.ts";

export type Ledger = {
  readonly genesisSize: number;
  readonly mandate: Mandate;
  readonly leader: MemberId | null;
  readonly roster: Roster;
  readonly coldMandate: Mandate;
  /** Oldest first. */
  readonly beginnings: readonly Hash[];
  /** Members that have voted on-chain to end the present mandate. */
  readonly dissenters: ReadonlySet<MemberId>;
  /** Registered since genesis and not admitted yet, ascending by slot. */
  readonly pending: readonly Member[];
  readonly departing: ReadonlySet<MemberId>;
  /** Wallets that the owner has revoked, members or not. They cannot register again. */
  readonly revoked: ReadonlySet<MemberId>;
  /** The search for a free slot begins here, so that freed slots stay unused for long. */
  readonly nextSlot: number;
  readonly anchor: Anchor | null;
  /** True from a cold start until the next anchor. */
  readonly mayChangeLog: boolean;
  /** The members and former members that the owner permits a cold start to omit. */
  readonly permitted: readonly MemberId[];
  /** The state that each recovery has ended, oldest first. */
  readonly abandoned?: readonly Ledger[];
};

/** One transaction. Returns the ledger after it, or null if the contract reverts. */
export type Call = (before: Ledger, chainTimeMs: number) => Ledger | null;

export function emptyLedger(genesisSize: number, digest: Digest): Ledger {
  return {
    genesisSize,
    mandate: mandate(0),
    leader: null,
    roster: createRoster([], digest),
    coldMandate: mandate(0),
    beginnings: [],
    dissenters: new Set(),
    pending: [],
    departing: new Set(),
    revoked: new Set(),
    nextSlot: 0,
    anchor: null,
    mayChangeLog: false,
    permitted: [],
  };
}

export function toContractView(ledger: Ledger, confirmed: boolean): ContractView {
  const { mandate, leader, roster, genesisSize, coldMandate, beginnings } = ledger;
  const seated = roster.members.map(({ id }) => id);
  return {
    mandate,
    leader,
    roster,
    genesisSize,
    coldMandate,
    beginnings,
    revoked: seated.filter((id) => ledger.revoked.has(id)),
    departing: seated.filter((id) => ledger.departing.has(id)),
    pending: ledger.pending,
    confirmed,
    anchor: ledger.anchor,
    ...(ledger.abandoned === undefined ? {} : { recoveries: ledger.abandoned.length }),
  };
}

export function countRecoveries({ abandoned }: Ledger): number {
  return abandoned?.length ?? 0;
}

export function startTerm(before: Ledger, leader: MemberId | null): Ledger {
  return { ...before, mandate: mandate(before.mandate + 1), leader, dissenters: new Set() };
}

/** Allows a log to begin with the present roster, as the successor of the one that began with `former`. */
export function begin(before: Ledger, former: Hash, digest: Digest): Ledger {
  const beginning = hashBeginning(
    { former, mandate: before.mandate, roster: before.roster },
    digest,
  );
  return { ...before, beginnings: [...before.beginnings, beginning] };
}

export function isSeated({ roster }: Ledger, member: MemberId): boolean {
  return roster.members.some(({ id }) => id === member);
}

/** A member that may vote, sign and succeed. */
export function isInGoodStanding(ledger: Ledger, member: MemberId): boolean {
  return isSeated(ledger, member) && !ledger.revoked.has(member);
}

export function getQuorumSize({ roster }: Ledger): number {
  return quorumSize(roster.members.length);
}
