/**
 * The invariants after every step (protocol.md, "Invariants"). Each check throws a Violation.
 *
 * The oracle sees all processes at once, so it knows more than any replica. It never acts.
 */
import type { TreeHash } from "../../../node/src/consensus/checkpoints/merkle.ts";
import type { Send } from "../../../node/src/consensus/effect.ts";
import type { Entry } from "../../../node/src/consensus/state/entry.ts";
import {
  type BootKey,
  type Digest,
  type Hash,
  noHash,
  type Term,
} from "../../../node/src/consensus/state/ids.ts";
import { positionAt } from "../../../node/src/consensus/state/log.ts";
import { asLeader, type Replica, type Step } from "../../../node/src/consensus/state/replica.ts";
import type { Process, ProcessObserver } from "../process/process.ts";
import { hashAt } from "../world/disk.ts";
import { type CheckpointChecker, createCheckpointChecker } from "./checkpointChecker.ts";
import { type Committed, checkCommitted, checkHolds } from "./committed.ts";
import { createLineage, type Lineage, type RosterAt } from "./lineage.ts";
import { createOvertakingChecker, type OvertakingChecker } from "./overtakingChecker.ts";
import { createQuorumChecker, type QuorumChecker } from "./quorumChecker.ts";
import { Violation } from "./violation.ts";

export type Oracle = ProcessObserver & {
  /** For a step that the invariants ignore: learns only the entries that it wrote. */
  learned(before: Replica, taken: Step): void;
  /** `process` registered its own boot key. */
  registered(bootKey: BootKey): void;
  readonly permitted: QuorumChecker["permitted"];
  /** To be called when a boot begins. Its disk is only a cache, but what it considers committed must be committed. */
  booted(process: Process): void;
  ended(process: Process): void;
  /** A client was told that its command took effect at this index. */
  acknowledged(index: number, term: Term): void;
  committedTo(): number;
  /**
   * The committed term-starts, from the last one that every log with all committed entries shows to be committed: by
   * an entry that follows it in the same term.
   */
  openRosters(): readonly RosterAt[];
} & CheckpointChecker;

type Known = {
  readonly committed: Committed[];
  /** The change that the entry at an index made. */
  readonly changes: string[];
  readonly states: Map<number, Hash>;
  readonly stateHashes: Map<number, Hash>;
  readonly leaderOf: Map<Term, string>;
  readonly active: Map<Process, Term>;
  readonly lineage: Lineage;
  readonly electorate: QuorumChecker;
  readonly overtaking: OvertakingChecker;
  readonly digest: Digest;
};

export function createOracle(digest: Digest, treeHash: TreeHash): Oracle {
  const lineage = createLineage(digest);
  const committed: Committed[] = [];
  const known: Known = {
    committed,
    changes: [],
    states: new Map(),
    stateHashes: new Map(),
    leaderOf: new Map(),
    active: new Map(),
    lineage,
    electorate: createQuorumChecker(lineage),
    overtaking: createOvertakingChecker(digest),
    digest,
  };
  const checkpoints = createCheckpointChecker(committed, treeHash);
  return {
    anchoring: checkpoints.anchoring,
    signing(member, checkpoint, isMadeUp) {
      checkpoints.signing(member, checkpoint, isMadeUp);
      known.overtaking.signing(member, checkpoint);
    },
    shows(ledger) {
      checkpoints.shows(ledger);
      known.overtaking.shows(ledger);
    },
    registered: known.electorate.registered,
    permitted: known.electorate.permitted,
    booted: (process) => checkCommitted(known, process.name, process.replica()),
    ended: (process) => known.active.delete(process),
    learned: (before, taken) => learnEntries(known, before, taken),
    stepped(process, before, _input, taken) {
      const after = taken.replica;
      if (after === before) return;
      if (after.log !== before.log) learnEntries(known, before, taken);
      checkCommitIndex(known, process, before, after);
      checkActive(known, process, before, after);
      for (const effect of taken.effects) {
        if (effect.kind === "commit") noteCommits(known, process, effect.entries, after);
        if (effect.kind === "restore")
          checkState(known, effect.snapshot.at.index, effect.snapshot.state);
      }
      if (after.log !== before.log || after.commitIndex !== before.commitIndex) {
        checkCommitted(known, process.name, after);
      }
    },
    applied: (process, entry) => noteApplied(known, process, entry),
    captured: (_process, index, state) => checkState(known, index, state),
    hashed: (process, index, stateHash) => checkStateHash(known, process, index, stateHash),
    sending: (process, effect) => checkSending(known, process, effect),
    acknowledged(index, term) {
      const at = known.committed[index - 1];
      if (at !== undefined && lineage.factOf(at.hash)?.term === term) return;
      throw new Violation("an acknowledged write is committed", `index ${index} of term ${term}`);
    },
    committedTo: () => committed.length,
    openRosters: () => openRosters(known),
  };
}

/** Follows the writes in their order, because one step may append to an entry and then replace it. */
function learnEntries({ lineage }: Known, before: Replica, { effects }: Step): void {
  const written = new Map<number, Hash>();
  for (const write of effects.flatMap((one) => (one.kind === "persist" ? one.writes : []))) {
    if (write.kind === "snapshot" || write.kind === "install")
      written.set(write.snapshot.at.index, write.snapshot.at.hash);
    if (write.kind !== "entries") continue;
    let previous = written.get(write.after) ?? positionAt(before.log, write.after)?.hash;
    for (const entry of write.entries) {
      if (previous === undefined) break;
      lineage.learn(entry, previous);
      written.set(entry.index, entry.hash);
      previous = entry.hash;
    }
  }
}

/** Invariant 5, and how a leader may move its commit index (invariant 6). */
function checkCommitIndex(known: Known, process: Process, before: Replica, after: Replica): void {
  if (after.commitIndex === before.commitIndex) return;
  if (after.commitIndex < before.commitIndex) {
    throw new Violation(
      "the commit index never falls within a boot",
      `${process.name} from ${before.commitIndex} to ${after.commitIndex}`,
    );
  }
  const leadership = asLeader(after);
  if (leadership === null) return;
  known.electorate.checkCommit({
    process,
    replica: after,
    leadership,
    committedIndex: known.committed.length,
    settledIndex: settledRoster(known)?.index ?? 0,
  });
}

function settledRoster({ committed, lineage }: Known): RosterAt | null {
  const last = committed.at(-1);
  if (last === undefined) return null;
  return lineage.rostersIn(last.hash).at(-1) ?? null;
}

function openRosters({ committed, lineage }: Known): readonly RosterAt[] {
  const last = committed.at(-1);
  if (last === undefined) return [];
  const termAt = (index: number) => lineage.factOf(committed[index - 1]?.hash as Hash)?.term;
  const rosters = lineage.rostersIn(last.hash);
  const shown = rosters.findLastIndex(
    ({ index }) => index < committed.length && termAt(index) === termAt(index + 1),
  );
  return rosters.slice(Math.max(shown, 0));
}

/** Invariants 1 and 3. */
function checkActive(known: Known, process: Process, before: Replica, after: Replica): void {
  if (before.leadership === after.leadership) return;
  const { leadership } = after;
  if (leadership?.stage !== "active") {
    known.active.delete(process);
    if (before.leadership?.stage !== "starting") checkHolds(known, process.name, after);
    return;
  }
  if (known.active.get(process) === leadership.term) return;
  const rival = known.leaderOf.get(leadership.term);
  if (rival !== undefined && rival !== process.name) {
    throw new Violation(
      "one active leader a term",
      `${rival} and ${process.name} in ${leadership.term}`,
    );
  }
  known.leaderOf.set(leadership.term, process.name);
  known.active.set(process, leadership.term);
  checkHolds(known, process.name, after);
}

/** Invariant 4, checked when an entry is first reported as committed, not when it is applied. */
function noteCommits(
  known: Known,
  process: Process,
  entries: readonly Entry[],
  after: Replica,
): void {
  const { committed, lineage, electorate, active } = known;
  for (const { index, hash } of entries) {
    const other = committed[index - 1];
    if (other !== undefined) {
      if (other.hash === hash) continue;
      throw new Violation(
        "no two replicas commit different entries at one index",
        `${process.name} differs at ${index} from ${other.by} (committed in ${other.inTerm})`,
      );
    }
    const fact = lineage.factOf(hash);
    const follows = (fact?.previous ?? noHash) === (committed.at(-1)?.hash ?? noHash);
    if (fact === undefined || index !== committed.length + 1 || !follows) {
      throw new Violation("commits follow one another", `${process.name} at index ${index}`);
    }
    const inTerm = after.leadership?.term ?? after.following?.term ?? fact.term;
    committed.push({ hash, inTerm, by: process.name });
    electorate.committed(fact.entry);
    known.overtaking.committed(fact.entry);
  }
  const last = committed.at(-1);
  if (last === undefined) return;
  for (const [leader, term] of active) {
    const isLater = term > last.inTerm && leader !== process;
    if (isLater) checkHolds(known, leader.name, leader.replica());
  }
}

function noteApplied({ changes }: Known, { name, applied }: Process, { index }: Entry): void {
  const change = applied.lastChange();
  const other = changes[index];
  changes[index] ??= change;
  if (other === undefined || other === change) return;
  throw new Violation(
    "equal index, equal state",
    `${name} made ${change} of the entry at ${index}, another ${other}`,
  );
}

function checkState({ states, digest }: Known, index: number, state: Uint8Array): void {
  const hash = digest(noHash, state);
  const other = states.get(index);
  if (other !== undefined && other !== hash) {
    throw new Violation("equal index, equal state", `two states at index ${index}`);
  }
  states.set(index, hash);
}

function checkStateHash(
  { stateHashes }: Known,
  { name }: Process,
  index: number,
  stateHash: Hash,
): void {
  const other = stateHashes.get(index) ?? stateHash;
  stateHashes.set(index, other);
  if (other === stateHash) return;
  throw new Violation("equal index, equal state", `${name} hashes another at index ${index}`);
}

/** Whatever a message depends on must be durable before it is sent. */
function checkSending({ electorate }: Known, process: Process, { message }: Send): void {
  const { disk } = process;
  const promisedTerm = disk.promised?.term ?? 0;
  if (message.kind === "promise" && promisedTerm < message.term) {
    throw new Violation("durable before reply", `${process.name} promises ${message.term}`);
  }
  if (message.kind !== "ack") return;
  const { matchIndex, matchHash, term } = message;
  const holds =
    matchIndex <= disk.beforeIndex ||
    matchIndex <= (disk.snapshot?.at.index ?? 0) ||
    hashAt(disk, matchIndex) === matchHash;
  // Entries that a later term has replaced since were held when the ack was made.
  if (!holds && promisedTerm <= term) {
    throw new Violation("durable before reply", `${process.name} acks ${matchIndex} in ${term}`);
  }
  electorate.acked(process.boot, term, { index: matchIndex, hash: matchHash });
}
