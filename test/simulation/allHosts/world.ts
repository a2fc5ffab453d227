/**
 * The state of a run in which all hosts collude. Nothing happens by itself: a process is paused, a message waits and a
 * transaction is withheld until the hosts decide otherwise.
 */
import type { Checkpoint } from "../../../node/src/consensus/checkpoints/checkpoint.ts";
import type { Message } from "../../../node/src/consensus/message.ts";
import type { ContractView } from "../../../node/src/consensus/state/contractView.ts";
import type { Boot, BootKey, Hash, MemberId } from "../../../node/src/consensus/state/ids.ts";
import type { Replica, Setup } from "../../../node/src/consensus/state/replica.ts";
import { emptyLedger, type Ledger, toContractView } from "../contract/ledger.ts";
import { fastDigest } from "../digest.ts";
import type { Violation } from "../oracle/violation.ts";
import { createTrace, type Trace } from "../tracing/trace.ts";
import type { Transaction } from "../world/chain.ts";
import type { Disk } from "../world/disk.ts";
import { type Counts, createCounts } from "./counts.ts";
import { emptyLog, type History, type TrueEntry } from "./history.ts";

export type Settings = Pick<
  Setup,
  "coldStart" | "batchBytesMax" | "retainedEntries" | "chainWaitMs" | "suspendAfterMs"
> & {
  readonly memberCount: 1 | 3 | 5;
  readonly contractRevision: number;
  /** Replaces the defaults of `process.ts`. */
  readonly setup?: Partial<Setup>;
};

export type Process = {
  readonly boot: Boot;
  readonly name: string;
  readonly disk: Disk;
  replica: Replica;
  isAlive: boolean;
  /** The block that it read last. */
  block: Block | null;
  /** It has at most one channel to each member. */
  readonly channels: Map<MemberId, Process>;
  /** The hashes of the marks that it has applied, by index. They stand for the hashes of its state. */
  readonly marks: Map<number, Hash>;
  /** The checkpoint entries that it has applied, by the index of their mark. */
  readonly checkpoints: Map<number, TrueEntry>;
  readonly lastAck: { said: string };
};

/** Processes of different members that the hosts run together. */
export type Group = readonly Process[];

export type Envelope = { readonly from: Process; readonly to: Process; readonly message: Message };

/** Each block has one transaction, and none is taken back. */
export type Block = {
  readonly number: number;
  readonly ledger: Ledger;
  readonly view: ContractView;
  /** The last entry that the anchor covers. */
  readonly anchored: TrueEntry;
  /** The own beginning of the log that made the anchor. */
  readonly anchoredBy: Hash;
};

/** All signatures that any boots have made for one checkpoint. */
export type Signed = {
  readonly checkpoint: Checkpoint;
  readonly mark: TrueEntry;
  /** The own beginning of the signers' log. */
  readonly beginning: Hash;
  readonly signers: Set<MemberId>;
  /** A signer's view showed an anchor of another fork. */
  isAgainstView: boolean;
  isSentByLeader: boolean;
};

export type World = {
  readonly settings: Settings;
  readonly trace: Trace;
  readonly counts: Counts;
  readonly history: History;
  readonly processes: Map<BootKey, Process>;
  readonly nameOf: (key: BootKey) => string;
  readonly blocks: Block[];
  head: Block;
  nowMs: number;
  stepCount: number;
  inFlight: Envelope[];
  /** Messages that did not arrive in their turn. */
  readonly delayed: Envelope[];
  /** Transactions that were requested since the last tick. */
  readonly requested: Transaction[];
  readonly withheld: Transaction[];
  readonly signed: Map<string, Signed>;
  /** For each beginning, the last entry that a leader has committed, and the last that a member has signed. */
  readonly tips: Record<"committed" | "signed", Map<Hash, TrueEntry>>;
  /** The valid boots that the first process found whose log ended with this hash. */
  readonly validBoots: Map<Hash, ReadonlyMap<MemberId, BootKey>>;
  /** The first one. The run goes on, to show whether it costs an anchored entry. */
  brokenLemma: Violation | null;
  /** The core's own assertions that have ended a process. */
  readonly assertions: Set<string>;
};

export const noAnchor = { anchored: emptyLog, anchoredBy: emptyLog.beginning };

export function createWorld(settings: Settings, isRecording: boolean): World {
  const ledger = emptyLedger(settings.memberCount, fastDigest);
  const head = { number: 0, ledger, view: toContractView(ledger, true), ...noAnchor };
  const world: World = {
    settings,
    trace: createTrace(isRecording, () => world.nowMs),
    counts: createCounts(),
    history: new Map(),
    processes: new Map(),
    nameOf: (key) => world.processes.get(key)?.name ?? key.slice(0, 8),
    blocks: [head],
    head,
    nowMs: 0,
    stepCount: 0,
    inFlight: [],
    delayed: [],
    requested: [],
    withheld: [],
    signed: new Map(),
    tips: { committed: new Map(), signed: new Map() },
    validBoots: new Map(),
    brokenLemma: null,
    assertions: new Set(),
  };
  world.counts[`clusters of ${settings.memberCount}`] += 1;
  return world;
}
