/**
 * A small cluster as one immutable value: its boots and their disks, the contract, and all that was ever committed. A
 * move works on a draft of it. The two clusters share everything that the move does not change.
 */
import type { Write } from "../../../node/src/consensus/effect.ts";
import type { Message } from "../../../node/src/consensus/message.ts";
import type { ContractView } from "../../../node/src/consensus/state/contractView.ts";
import {
  type Boot,
  type BootKey,
  isPlaceholder,
  suspendedBoot,
  suspendingBoot,
  type Term,
} from "../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../node/src/consensus/state/replica.ts";
import type { Ledger } from "../contract/ledger.ts";
import { letterAt } from "../names.ts";
import type { Committed } from "../oracle/committed.ts";
import type { Disk } from "../world/disk.ts";

/** One boot of a member, and the disk that it runs on. */
export type Machine = {
  readonly site: number;
  readonly boot: Boot;
  readonly replica: Replica;
  /** Immutable: a write creates another disk. */
  readonly disk: Disk;
  /** Writes that a slow disk has not made durable yet; null if the disk is not slow. */
  readonly unwritten: readonly Write[] | null;
  readonly clockMs: number;
  /** What its endpoint shows instead of the contract; null if it shows the contract. */
  readonly shown: ContractView | null;
  /** Its endpoint showed a contract that never existed, so the invariants ignore what it commits. */
  readonly misled: boolean;
  readonly ended: boolean;
};

export type Cluster = Omit<Readonly<Draft>, "machines"> & {
  readonly machines: readonly Machine[];
};

/** A mutable cluster. */
export type Draft = {
  /** In the order of their start. */
  machines: Machine[];
  /** All states of the contract since mandate 1, the newest last. */
  ledgers: readonly Ledger[];
  history: History;
  /** Number of boots so far, by site. */
  bootCounts: readonly number[];
  /** A message that others have overtaken. */
  late: Envelope | null;
  /** Sites whose hosts may copy and roll back disks, and lie to their own nodes. */
  readonly badSites: readonly number[];
  /** Those of these sites whose hosts have done so already. */
  turnedSites: ReadonlySet<number>;
  /** The old disk that each bad host keeps, by site: its last backup, or else the disk when mandate 2 began. */
  copies: ReadonlyMap<number, Disk>;
};

/** A message in transit. */
export type Envelope = { readonly from: Boot; readonly to: Boot; readonly message: Message };

/** All that was ever committed, and the leader of each term. */
export type History = {
  /** By index, from 1 on. */
  readonly committed: readonly Committed[];
  readonly leaders: ReadonlyMap<Term, string>;
};

/** "B2" for the second boot at site B. */
export function formatBootName(key: BootKey): string {
  if (key === suspendingBoot) return "suspending";
  if (key === suspendedBoot) return "suspended";
  if (isPlaceholder(key)) return "nobody";
  return `${letterAt(Number(key[1]))}${Number(key.slice(2, 6))}`;
}

/** The contract's present state. */
export function currentLedger({ ledgers }: Cluster): Ledger {
  return ledgers.at(-1) as Ledger;
}

export function createDraft(cluster: Cluster): Draft {
  return { ...cluster, machines: [...cluster.machines] };
}
