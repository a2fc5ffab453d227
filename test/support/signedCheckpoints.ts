/** A log, members with real wallets, and their signatures: a replica that can issue receipts. */
import {
  createCheckpointSigner,
  createCheckpointSignerRecoverer,
} from "../../node/src/chain/signed/checkpointTypedData.ts";
import type { Certificate, Checkpoint } from "../../node/src/consensus/checkpoints/checkpoint.ts";
import { emptyFrontier, extend } from "../../node/src/consensus/checkpoints/merkle.ts";
import type { ContractView } from "../../node/src/consensus/state/contractView.ts";
import { type Body, type Entry, makeEntry } from "../../node/src/consensus/state/entry.ts";
import {
  bootKey,
  type Hash,
  hash,
  type MemberId,
  noHash,
  term,
} from "../../node/src/consensus/state/ids.ts";
import { append, logAfter, origin, positionAt } from "../../node/src/consensus/state/log.ts";
import { boot, type Replica } from "../../node/src/consensus/state/replica.ts";
import { createRoster, type Roster } from "../../node/src/consensus/state/roster.ts";
import type { Wallet } from "../../node/src/runtime/attestation.ts";
import { sha256Chain, sha256Tree } from "../../node/src/storage/digest.ts";
import { createWallet } from "../../node/src/tee/own/wallet.ts";
import { makeSetup, makeView } from "../node/consensus/support.ts";
import { plainRoot, sha256 } from "./plainTree.ts";

export const cluster = {
  chainId: 31_337,
  contract: `0x${"5f".repeat(20)}`,
  contractVersion: 2,
} as const;
/** The contract's newest beginning. */
export const genesis = hash("be".repeat(32));
export const recoverCheckpointSigner = createCheckpointSignerRecoverer(cluster);

const wallets: Wallet[] = [];

/** The wallet of the member in this slot. */
export function walletForSlot(slot: number): Wallet {
  wallets[slot] ??= createWallet(Buffer.from(sha256(Buffer.from(`wallet ${slot}`)), "hex"));
  return wallets[slot];
}

export function rosterForSlots(slots: readonly number[]): Roster {
  const members = slots.map((slot) => ({
    slot,
    id: walletForSlot(slot).address,
    bootKey: bootKey(String(slot % 10).repeat(64)),
  }));
  return createRoster(members, sha256Chain);
}

/** Entries 1 to `size`. They are commands, except where `bodies` gives another body. */
export function createEntries(
  size: number,
  bodies: Readonly<Record<number, Body>> = {},
): readonly Entry[] {
  const entries: Entry[] = [];
  for (let index = 1; index <= size; index += 1) {
    const body = bodies[index] ?? { kind: "command", payload: Buffer.from(`command ${index}`) };
    const draft = { index, term: term(2), timeMs: 1_700_000_000_000 + index };
    entries.push(makeEntry(draft, body, entries.at(-1)?.hash ?? noHash, sha256Chain));
  }
  return entries;
}

export function createCheckpoint(
  entries: readonly Entry[],
  index: number,
  beginning = genesis,
): Checkpoint {
  const logRoot = plainRoot(listHashes(entries.slice(0, index)));
  return { beginning, index, logRoot, stateHash: hash("ab".repeat(32)) };
}

export async function signCertificate(
  slots: readonly number[],
  checkpoint: Checkpoint,
  contractVersion = 2,
): Promise<Certificate> {
  const contract = { ...cluster, contractVersion };
  const signatures = slots.map(async (slot) => ({
    member: walletForSlot(slot).address,
    signature: await createCheckpointSigner(contract, walletForSlot(slot))(checkpoint),
  }));
  return { checkpoint, signatures: await Promise.all(signatures) };
}

export type ReplicaOptions = {
  readonly entries: readonly Entry[];
  readonly certificate: Certificate | null;
  readonly roster: Roster;
  /** All entries by default. */
  readonly commitIndex?: number;
  /** The last entry that was compacted away; none by default. */
  readonly before?: number;
  readonly view?: Partial<ContractView>;
};

export function createTestReplica(options: ReplicaOptions): Replica {
  const { entries, certificate, roster, before = 0, view = {} } = options;
  const [leader] = roster.members;
  if (leader === undefined) throw new Error("a roster has a member");
  const self = { member: leader.id, bootKey: leader.bootKey };
  const setup = { ...makeSetup(self), treeHash: sha256Tree };
  const fresh = boot(setup, { promised: null, snapshot: null, entries: [] }, 0);
  const base = before === 0 ? origin : positionAt(append(logAfter(origin), entries), before);
  if (base === null) throw new Error(`there is no entry ${before}`);
  return {
    ...fresh,
    log: append(logAfter(base), entries.slice(before)),
    frontiers: [extend(emptyFrontier, listHashes(entries.slice(0, before)), sha256Tree)],
    commitIndex: options.commitIndex ?? entries.length,
    view: { ...makeView(roster, 2, self), beginnings: [genesis], ...view },
    certification: { ...fresh.certification, certificate },
  };
}

export const listHashes = (entries: readonly Entry[]): Hash[] => entries.map((entry) => entry.hash);
export const addressForSlot = (slot: number): MemberId => walletForSlot(slot).address;
