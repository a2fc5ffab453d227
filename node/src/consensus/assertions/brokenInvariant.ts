/** The invariants that every step is checked for, and the error that reports a broken one. */

const invariants = {
  commitIndex: "the commit index never falls, and stays within the log",
  committedKept: "a committed entry is never replaced",
  cutOnConflict: "the log is cut only where it conflicts with the leader's",
  followsLeader:
    "a follower takes only entries that continue its log, and commits only what its leader has",
  rejoined: "a restarted boot counts only once the entry that names it is committed",
  promiseRises: "each promise is for a higher term than the one before",
  written: "the writes to the disk lead to the promise and the log that are in memory",
  appliedInOrder: "exactly the committed entries are applied, in order and once each",
  durableFirst: "a prepare, a promise and an ack wait for the disk",
  keepsPromise: "a replica leads, promises and acknowledges only as it last promised",
  reportsOwnLog: "a message claims only what its sender holds",
  leaderAppends: "a leader only appends, in a term above that of the log it adopted",
  promiseQuorum: "a leader takes over only with the promises of a quorum",
  commitQuorum: "a leader commits only an entry of its own term that a quorum holds",
  readQuorum: "a leader answers a read only once a quorum has confirmed it",
  activeAfterStart: "a leader is active only once its term-start is committed",
} as const;

export type Invariant = keyof typeof invariants;

/** A bug in the core. The figures are indexes and terms, so the message reveals nothing about the state. */
export class BrokenInvariant extends Error {
  readonly invariant: Invariant;

  constructor(invariant: Invariant, figures: Readonly<Record<string, number>>) {
    const listed = Object.entries(figures).map(([name, value]) => `${name} ${value}`);
    super(`a consensus invariant is broken: ${invariants[invariant]} (${listed.join(", ")})`);
    this.name = "BrokenInvariant";
    this.invariant = invariant;
  }
}
