/**
 * An abstract model of protocol.md for section 17: all hosts are bad, and each view is true but of any age. It has no hashes,
 * messages or clocks, and shares no code with the core.
 *
 * - `state.ts`, `log.ts`: the state. `boot.ts`, `takeover.ts`, `replication.ts`, `contract.ts`: the rules.
 * - `actions.ts`: what hosts can do. `replay.ts` does the same to the real core.
 * - `moves.ts`, `search.ts`: random walks, and the search for one that does harm.
 */
import type { Clause } from "./clauses.ts";

/** A member is its position in the arrays below. A beginning is its position on the contract. */
export type Member = number;
export type Beginning = number;

/** A boot, or the reason why the member has none. Undefined for a member that is not listed. */
export type Seat = Boot | "omitted" | "suspending" | "suspended" | undefined;
export type Roster = readonly Seat[];

export const membersMax = 5;

export type Membership = {
  readonly beginning: Beginning;
  /** The contract's newest beginning, as the last `term-start` names it. */
  readonly newest: Beginning;
  readonly coldIndex: number;
  /** Sets of beginnings as bits (10.12). The second joins the first with the next entry that is not a `term-start`. */
  readonly superseded: number;
  readonly superseding: number;
  readonly rosters: readonly { readonly index: number; readonly roster: Roster }[];
  readonly valid: Roster;
  /** Like `valid`, but with the members whose removal is not settled. */
  readonly known: Roster;
  /** The bits of all boots that the log has named. */
  readonly named: number;
  readonly namedAt: readonly number[];
  readonly succeededAt: readonly number[];
};

export type Body =
  | { readonly kind: "write" | "mark" | "checkpoint" }
  | { readonly kind: "rejoin"; readonly member: Member; readonly seat: Seat }
  | {
      readonly kind: "term-start";
      readonly roster: Roster;
      readonly isCold: boolean;
      readonly newest: Beginning;
    };

export type Entry = {
  readonly parent: Entry | null;
  readonly index: number;
  readonly term: number;
  readonly kind: Body["kind"];
  /** The last mark before this entry, and whether this entry or an earlier one is the checkpoint of the last mark. */
  readonly mark: Entry | null;
  readonly isCovered: boolean;
  readonly membership: Membership;
};

/** Names a boot, a block, a backup or a write by the action that made it. So it stays the same if other actions are removed. */
export type Label = number;

export type Settings = { readonly memberCount: 3 | 5; readonly coldStart: "all" | "majority" };

export type Disk = {
  readonly member: Member;
  log: Entry;
  snapshot: Entry;
  /** The promise. */
  term: number;
  leader: Boot | null;
  /** The first roster with an omitted member that it has read under each beginning (15.3). */
  omissions: readonly (Roster | undefined)[];
};

export type Boot = Disk & {
  readonly label: Label;
  readonly bit: number;
  readonly isRegistered: boolean;
  isAlive: boolean;
  isNormal: boolean;
  view: Block;
  commitIndex: number;
  leadership: Leadership | null;
  /** The bits of the cold starts that are void for it (17.3, 17.4). */
  voided: number;
  /** Where the greatest log ended that it has left (17.5). */
  leftAt: Entry;
  /** The entries that it has committed only through a cold start (17.7). */
  readonly inherited: { readonly after: number; readonly before: number }[];
  unsigned: { readonly checkpoint: Entry; readonly own: Beginning } | null;
  lastSigned: Certificate | null;
};

export type Promised = {
  readonly boot: Boot;
  readonly log: Entry;
  readonly commitIndex: number;
  readonly isNormal: boolean;
  readonly stillAbsent: readonly Member[];
};

export type Ack = { readonly boot: Boot; readonly index: number; readonly isNormal: boolean };

export type Leadership = {
  readonly term: number;
  /** The block in whose mandate it began. */
  readonly block: Block;
  readonly isCold: boolean;
  stage: "gathering" | "starting" | "active";
  /** A term that it must exceed. Zero if it has only read an earlier mandate. */
  blockedBy: number | null;
  readonly promises: Map<Boot, Promised>;
  /** The boots whose logs it could not fetch. Their promises do not count until time passes (4.10). */
  readonly excluded: Set<Boot>;
  fetched: Entry | null;
  /** From the stage `starting` on: its `term-start`, the rosters in play, and the members that a cold start need not hear. */
  start: Entry;
  rosters: readonly Roster[];
  excused: readonly Member[];
  /** By member. */
  acks: (Ack | undefined)[];
  /** The bits of the boots that have heard it while it was active, and of those that have asked to rejoin. */
  followers: number;
  rejoining: number;
  committedIndex: number;
};

/** The signatures for one mark under one name, which consists of the log's own beginning and the contract's newest (12.5). */
export type Certificate = {
  readonly mark: Entry;
  readonly own: Beginning;
  readonly newest: Beginning;
  readonly signers: Set<Member>;
};

export type Block = {
  readonly label: Label;
  readonly mandate: number;
  readonly leader: Member;
  readonly roster: Roster;
  readonly isCold: boolean;
  readonly newest: Beginning;
  readonly anchor: Certificate | null;
  readonly mayChangeLog: boolean;
};

/** Any of `followers` may have forwarded it. */
export type Write = {
  readonly label: Label;
  readonly entry: Entry;
  readonly leadership: Leadership;
  readonly followers: number;
};

export type Model = {
  readonly settings: Settings;
  readonly without: Clause | null;
  readonly boots: Map<Label, Boot>;
  readonly blocks: Map<Label, Block>;
  readonly backups: Map<Label, Disk>;
  readonly writes: Map<Label, Write>;
  head: Block;
  /** The genesis has no leader here. */
  readonly beginnings: {
    readonly roster: Roster;
    readonly former: Beginning;
    readonly leader?: Boot;
  }[];
  readonly certificates: Certificate[];
  /** For each beginning, the last entry that is known to be committed under it. */
  readonly tips: Entry[];
  /** The first invariant that broke, in the words of `allHosts/oracle.ts`. */
  harm: string | null;
};
