/**
 * Elections that the contract has not recorded yet (protocol.md, section 13).
 *
 * A certificate determines the contract's next mandate. So a replica's view is what it last read from the contract,
 * advanced by the certificates that it has accepted since. The rest of the core treats that like any other view that
 * the chain has not confirmed and may take back.
 */
import type { Election, RecordedLeader } from "../message.ts";
import type { ContractView } from "./contractView.ts";
import { type Mandate, type MemberId, mandate } from "./ids.ts";

/** With this many unrecorded elections, the next one waits for the chain. It limits the size of messages. */
export const unrecordedMax = 100;

/** New signatures for an election whose certificate the contract would no longer accept. */
export type Renewal = {
  readonly deadline: number;
  readonly signatures: ReadonlyMap<MemberId, string>;
};

type PeerRead = RecordedLeader & { readonly isOutvoted: boolean; readonly heardAwakeMs: number };

export type Elections = {
  /** What this replica itself last read from the contract. */
  readonly chainView: ContractView | null;
  /** When it read that. */
  readonly readMs: number;
  /** What another member read from the contract, while this replica cannot read it or its endpoint is behind. */
  readonly borrowed: RecordedLeader | null;
  /** Set while this replica's reads show an earlier mandate than a peer's: that mandate, and the first such read. */
  readonly behind: { readonly mandate: Mandate; readonly sinceMs: number } | null;
  /**
   * Consecutive elections, oldest first. Invariant: they lead through the recorded leader. An election that is recorded
   * stays here until the chain has confirmed it.
   */
  readonly accepted: readonly Election[];
  readonly renewals: ReadonlyMap<Mandate, Renewal>;
  /** When this replica next submits or renews the oldest unrecorded election. */
  readonly attempt: {
    readonly mandate: Mandate;
    readonly dueMs: number;
    /** Set while a renewal lacks its quorum: when this replica next votes on the chain instead. */
    readonly voteDueMs?: number;
  } | null;
  /** Since when this replica has needed a new view, on the `awakeMs` clock. */
  readonly waitingSinceMs: number | null;
  /** Like `waitingSinceMs`, but each read of the contract resets it, whatever it shows. */
  readonly unreadSinceMs: number | null;
  /** What each peer last read from the contract, and when it reported that. */
  readonly peerReads: ReadonlyMap<MemberId, PeerRead>;
  /** When the unrecorded elections were last sent to all peers, including those that seem to know them. */
  readonly repeatedMs: number;
};

export const noElections: Elections = {
  chainView: null,
  readMs: Number.NEGATIVE_INFINITY,
  borrowed: null,
  behind: null,
  accepted: [],
  renewals: new Map(),
  attempt: null,
  waitingSinceMs: null,
  unreadSinceMs: null,
  peerReads: new Map(),
  repeatedMs: Number.NEGATIVE_INFINITY,
};

/** The leader that the contract names, as far as this replica knows; null before the genesis. */
export function findRecordedLeader({ borrowed, chainView }: Elections): RecordedLeader | null {
  if (borrowed !== null || chainView === null || chainView.leader === null) return borrowed;
  return { mandate: chainView.mandate, leader: chainView.leader };
}

/** Oldest first. The successor of the last one leads. */
export function listUnrecorded(elections: Elections): readonly Election[] {
  const { accepted } = elections;
  if (accepted.length === 0) return accepted;
  const recordedMandate = findRecordedLeader(elections)?.mandate ?? 0;
  return accepted.filter((election) => election.mandate >= recordedMandate);
}

/** The view by which this replica acts. */
export function buildView(elections: Elections): ContractView | null {
  const { chainView, borrowed } = elections;
  const last = listUnrecorded(elections).at(-1);
  const current = last === undefined ? borrowed : resultOfElection(last);
  if (chainView === null || current === null) return chainView;
  return { ...chainView, ...current, confirmed: false };
}

export function resultOfElection(election: Election): RecordedLeader {
  return { mandate: mandate(election.mandate + 1), leader: election.successor };
}

export function isSameLeader(a: RecordedLeader, b: RecordedLeader): boolean {
  return a.mandate === b.mandate && a.leader === b.leader;
}

/** True if one of these elections deposes or elects `recorded`. */
export function leadsThrough(accepted: readonly Election[], recorded: RecordedLeader): boolean {
  return accepted.some(
    (election) =>
      isSameLeader(election, recorded) || isSameLeader(resultOfElection(election), recorded),
  );
}

/** Drops the elections that the contract has confirmed, and those that it can no longer record. */
export function dropObsolete(elections: Elections): Elections {
  const { chainView, borrowed, accepted, renewals } = elections;
  const recorded = findRecordedLeader(elections);
  if (chainView === null || recorded === null || !leadsThrough(accepted, recorded)) {
    return { ...elections, accepted: [], renewals: noElections.renewals, attempt: null };
  }
  const isConfirmed = borrowed !== null || chainView.confirmed;
  const firstRevoked = listUnrecorded(elections).find(({ successor }) =>
    chainView.revoked.includes(successor),
  );
  const isKept = (number: Mandate) =>
    (!isConfirmed || number >= recorded.mandate) &&
    (firstRevoked === undefined || number < firstRevoked.mandate);
  return {
    ...elections,
    accepted: accepted.filter((election) => isKept(election.mandate)),
    renewals: new Map([...renewals].filter(([number]) => isKept(number))),
  };
}
