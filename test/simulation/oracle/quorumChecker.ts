/**
 * Checks every quorum: which members hold what a leader commits, judged by what they really wrote, sent and forgot.
 */
import type { Entry } from "../../../node/src/consensus/state/entry.ts";
import type { Boot, BootKey, Hash, MemberId, Term } from "../../../node/src/consensus/state/ids.ts";
import { positionAt, sliceEntries } from "../../../node/src/consensus/state/log.ts";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import type { Leading, Replica } from "../../../node/src/consensus/state/replica.ts";
import type { Roster } from "../../../node/src/consensus/state/roster.ts";
import { letterOf } from "../names.ts";
import type { Process } from "../process/process.ts";
import { hashAt } from "../world/disk.ts";
import type { Lineage } from "./lineage.ts";
import { createValidBoots } from "./validBoots.ts";
import { Violation } from "./violation.ts";

export type QuorumChecker = {
  registered(bootKey: BootKey): void;
  /** The owner has permitted cold starts without these members. */
  permitted(members: readonly MemberId[]): void;
  committed(entry: Entry): void;
  acked(boot: Boot, term: Term, upTo: { readonly index: number; readonly hash: Hash }): void;
  /** To be called after a replica has moved its commit index by counting, with its new state. */
  checkCommit(commit: Commit): void;
};

type Commit = {
  readonly process: Process;
  readonly replica: Replica;
  readonly leadership: Leading;
  /** The highest index committed before, by any leader. */
  readonly committedIndex: number;
  /** Index of the last term-start that is known to be committed. */
  readonly settledIndex: number;
};
type Ack = { readonly index: number; readonly hash: Hash };

export function createQuorumChecker(lineage: Lineage): QuorumChecker {
  const validBoots = createValidBoots();
  const acks = createAcks();
  const permitted = new Set<MemberId>();

  /** Members whose valid boot holds what is committed. */
  function holders(commit: Commit, entries: readonly Entry[]): ReadonlySet<MemberId> {
    const counted = [...validBoots.vouchingFor(entries)].filter(([, key]) =>
      acks.holds(key, commit),
    );
    return new Set(counted.map(([member]) => member));
  }

  /** Members whose boot that the cold start names holds it. For members that it could not name, any boot counts. */
  function coldHolders(
    commit: Commit,
    { members }: Roster,
    rosters: readonly Roster[],
  ): ReadonlySet<MemberId> {
    const named = new Map(members.map(({ id, bootKey }) => [id, bootKey]));
    const asked = new Set(rosters.flatMap((each) => each.members.map(({ id }) => id)));
    const holding = [...asked].filter((member) => {
      const key = named.get(member);
      const boots = key === undefined ? acks.bootsOf(member) : [key];
      return boots.some((boot) => acks.holds(boot, commit));
    });
    return new Set(holding);
  }

  function findMissingQuorum(commit: Commit): string | null {
    const { replica, leadership, committedIndex, settledIndex } = commit;
    const { log, commitIndex, setup } = replica;
    const at = lineage.factOf(positionAt(log, commitIndex)?.hash as Hash);
    if (at?.term !== leadership.term) return `index ${commitIndex} is of term ${at?.term}`;
    const rosters = lineage
      .rostersIn(log.last.hash)
      .filter(({ index }) => index >= settledIndex)
      .map(({ roster }) => roster);
    const entries = sliceEntries(log, Math.max(committedIndex, log.before.index), commitIndex);
    // A cold term-start that an earlier leader left uncommitted does not make this a cold start: see `vouchingFor`.
    const cold = entries.findLast(
      ({ body, term }) => body.kind === "term-start" && body.cold && term === leadership.term,
    )?.body;
    const isColdStart = cold?.kind === "term-start";
    const counted = isColdStart
      ? coldHolders(commit, cold.roster, rosters)
      : holders(commit, entries);
    const needsAll = isColdStart && setup.coldStart === "all";
    const isNeeded = (id: MemberId) => !permitted.has(id) && !validBoots.isWithoutBoot(id);
    const short = rosters.find(
      ({ members }) =>
        members.filter(({ id }) => counted.has(id)).length < quorumSize(members.length) ||
        (needsAll && members.some(({ id }) => !counted.has(id) && isNeeded(id))),
    );
    if (short === undefined) return null;
    const of = short.members.map(({ id }) => letterOf(id)).join("");
    const by = [...counted].map(letterOf).join("");
    return `of ${of} only ${by || "nobody"} ${isColdStart ? "in a cold start" : "counts and"} holds it`;
  }

  return {
    registered: validBoots.registered,
    permitted(members) {
      for (const member of members) permitted.add(member);
    },
    committed: validBoots.committed,
    acked: acks.note,
    checkCommit(commit) {
      // This cannot lose what others had already committed.
      if (commit.replica.commitIndex <= commit.committedIndex) return;
      const why = findMissingQuorum(commit);
      if (why === null) return;
      const { process, replica, leadership } = commit;
      throw new Violation(
        "a quorum of valid and normal boots holds what is committed",
        `${process.name} commits index ${replica.commitIndex} in ${leadership.term}: ${why}`,
      );
    },
  };
}

/** The acknowledged entries, by boot and term. */
function createAcks() {
  const acks = new Map<BootKey, Map<Term, Ack>>();
  const boots = new Map<MemberId, Set<BootKey>>();
  return {
    note({ member, bootKey }: Boot, term: Term, ack: Ack): void {
      boots.set(member, (boots.get(member) ?? new Set()).add(bootKey));
      const byTerm = acks.get(bootKey) ?? new Map<Term, Ack>();
      acks.set(bootKey, byTerm);
      if (ack.index >= (byTerm.get(term)?.index ?? 0)) byTerm.set(term, ack);
    },
    bootsOf: (member: MemberId): readonly BootKey[] => [...(boots.get(member) ?? [])],
    /** Whether this boot durably holds what the leader of `commit` commits. */
    holds(bootKey: BootKey, { process, replica, leadership }: Commit): boolean {
      const { log, commitIndex } = replica;
      const committed = positionAt(log, commitIndex)?.hash;
      if (bootKey === process.boot.bootKey) return hashAt(process.disk, commitIndex) === committed;
      const ack = acks.get(bootKey)?.get(leadership.term);
      if (ack === undefined || ack.index < commitIndex) return false;
      return positionAt(log, ack.index)?.hash === ack.hash;
    },
  };
}
