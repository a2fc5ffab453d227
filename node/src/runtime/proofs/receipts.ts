/** Receipts for this replica's entries (protocol.md, "Checkpoints"). Clients check them. */

import type { Checkpoint, SignedCheckpoint } from "../../consensus/checkpoints/checkpoint.ts";
import {
  createSubtreeLookup,
  emptyFrontier,
  inclusionPath,
  rootOfPath,
} from "../../consensus/checkpoints/merkle.ts";
import type { Entry } from "../../consensus/state/entry.ts";
import type { Hash } from "../../consensus/state/ids.ts";
import { entryAt, type Log, positionAt } from "../../consensus/state/log.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { ClusterError } from "../../errors.ts";
import { singleKey } from "../../store/bytes.ts";
import {
  decodeOpenWrites,
  findNamedKeys,
  isConcealed,
  isWriteSet,
  type OpenWrite,
  withoutValues,
} from "../../store/writes.ts";
import type { MayRead } from "../api/evidence.ts";
import { CallError } from "../calls/calls.ts";
import { mayKnowAuthor } from "../calls/describe.ts";
import { type Certificates, toPrefixedHex } from "./certificates.ts";
import type { Receipt } from "./receipt.ts";
import { createSubtreeCache, type SubtreeHashCache } from "./subtrees.ts";

export type ReceiptFault =
  /**
   * The entry is not committed here, or this node has no certificate that
   * covers it. 0 means no certificate.
   */
  | { readonly code: "receipt.notYet"; readonly certifiedIndex: number }
  /** The entry is now only part of the snapshot. */
  | { readonly code: "receipt.compacted"; readonly firstIndex: number };

export class ReceiptError extends ClusterError<ReceiptFault> {}

export type Receipts = {
  /** @throws ReceiptError; CallError command.denied */
  get(index: number, mayRead?: MayRead, mayName?: MayRead): Promise<Receipt>;
};

export function createReceipts(replica: () => Replica, certificates: Certificates): Receipts {
  const cache = createSubtreeCache();

  return {
    async get(index, mayRead = () => true, mayName = mayRead) {
      requireRetained(replica().log, index);
      const certificate = await certificates.newest();
      const { log, frontiers, setup } = replica();
      // The log may have been compacted meanwhile.
      const entry = requireRetained(log, index);
      if (certificate === null || entry === null || index > certificate.checkpoint.index) {
        throw notCertifiedError(index, certificate?.checkpoint.index ?? 0);
      }
      requireKnownNames(entry, mayName);
      const { checkpoint } = certificate;
      const path = buildMerklePath({ log, frontiers, setup }, entry, checkpoint, cache);
      return {
        format: 1,
        index,
        term: entry.term,
        entry: toPrefixedHex(redactEntry(entry, mayRead).toHex()),
        prevHash: toPrefixedHex(hashBefore(log, index)),
        path: path.map(toPrefixedHex),
        ...certificates.format(certificate),
      };
    },
  };
}

/**
 * The names of keys are part of the hashed bytes, so they cannot be left out.
 * @throws CallError command.denied
 */
function requireKnownNames({ index, body }: Entry, mayName: MayRead): void {
  if (body.kind !== "command") return;
  const isKnown = (write: OpenWrite): boolean => {
    const keys = findNamedKeys(write);
    return keys === null || isConcealed(write) || mayName(keys);
  };
  if ((decodeOpenWrites(body.payload) ?? []).every(isKnown)) return;
  const reason = `permission denied: a receipt needs the permission to read every key of entry ${index}`;
  throw new CallError({ code: "command.denied", reason }, reason);
}

/**
 * Returns the entry with only the values that the caller may read. Removing the other values does not change the
 * entry's hash.
 */
function redactEntry({ body, bytes }: Entry, mayRead: MayRead): Uint8Array {
  if (body.kind !== "command" || !isWriteSet(body.payload)) return bytes;
  const head = bytes.subarray(0, bytes.length - body.payload.length);
  const writes = decodeOpenWrites(body.payload) ?? [];
  const mayShow = (write: OpenWrite): boolean =>
    write.kind === "put"
      ? write.space === "data" && mayRead({ ...singleKey(write.key), space: "data" })
      : write.kind === "author" && mayKnowAuthor(writes, mayRead);
  return Buffer.concat([head, withoutValues(body.payload, mayShow)]);
}

/** The newest checkpoints that this member signed itself, oldest first. */
export function ownCheckpoints({ certification, setup }: Replica): readonly SignedCheckpoint[] {
  return certification.open.flatMap(({ checkpoint, signatures }) => {
    const signature = signatures.get(setup.self.member);
    return signature === undefined ? [] : [{ checkpoint, signature }];
  });
}

/** @returns null when the log does not reach that far. @throws ReceiptError receipt.compacted */
function requireRetained(log: Log, index: number): Entry | null {
  if (index > log.before.index) return entryAt(log, index) ?? null;
  const firstIndex = log.before.index + 1;
  throw new ReceiptError(
    { code: "receipt.compacted", firstIndex },
    `entry ${index} has been compacted into the snapshot: expected an index from ${firstIndex} on`,
  );
}

function notCertifiedError(index: number, certifiedIndex: number): ReceiptError {
  const coverage =
    certifiedIndex === 0 ? "none yet" : `the newest covers entries 1 to ${certifiedIndex}`;
  return new ReceiptError(
    { code: "receipt.notYet", certifiedIndex },
    `entry ${index} is not covered by a checkpoint that a quorum signed: ${coverage}`,
  );
}

function buildMerklePath(
  { log, frontiers, setup }: Pick<Replica, "log" | "frontiers" | "setup">,
  { index, hash: entryHash }: Entry,
  { index: size, logRoot }: Checkpoint,
  cache: SubtreeHashCache,
): readonly Hash[] {
  const { treeHash } = setup;
  const [frontier = emptyFrontier] = frontiers;
  cache.forget(frontier.size);
  const subtreeAt = createSubtreeLookup(
    frontier,
    (leafIndex) => hashAt(log, leafIndex),
    treeHash,
    cache.getOrCompute,
  );
  const path = inclusionPath({ index, size }, subtreeAt, treeHash);
  const root = rootOfPath({ index, size, entryHash }, path, treeHash);
  if (root === logRoot) return path;
  throw new Error(
    `a quorum signed the root ${logRoot} at index ${size}, but this log has the root ${root}`,
  );
}

function hashAt(log: Log, index: number): Hash {
  const entry = entryAt(log, index);
  if (entry === undefined) throw new Error(`the log does not hold entry ${index}`);
  return entry.hash;
}

function hashBefore(log: Log, index: number): Hash {
  const position = positionAt(log, index - 1);
  if (position === null) throw new Error(`the log does not hold entry ${index - 1}`);
  return position.hash;
}
