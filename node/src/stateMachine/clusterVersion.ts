/**
 * The cluster version is a number in the state that determines how entries are applied. A new behaviour starts on all
 * members at the entry that raises the version. The leader proposes that entry once all members of the roster have
 * reported that they support the version.
 *
 * 1: an entry contains its writes. 2: it also names its author, and idempotency keys belong to each caller. 3:
 * snapshots are manifests of files, and values in files no longer count as memory. 4: elections do not wait for the
 * chain, and the entries of forwarded writes carry their responses. 5: entries may restore keys from a backup.
 * 6: one entry may switch to the files that a restore has built, and keys may be private. 7: every stored row has
 * an owner, the state records how it is protected, and silent members are suspended. 8: files are masked, and
 * the use of login tokens is recorded.
 */
import { ClusterError } from "../errors.ts";
import { toBytes } from "../store/bytes.ts";
import type { Moment, Store } from "../store/store.ts";
import { createLookup } from "./etcd/rights.ts";
import { encodeRequest } from "./request.ts";

/** The newest version that this program supports. */
export const newestVersion = 8;
/** From this version on, entries name their author. */
export const authorsVersion = 2;
/** From this version on, two callers may use the same idempotency key. */
export const perCallerKeysVersion = 2;
/** From this version on, anonymous callers' idempotency keys are stored apart, and signed calls' nonces may be deleted. */
export const sharesVersion = 6;
/**
 * From this version on, checkpoints in the log are known to use the current state hash. Earlier, a different hash was
 * used for a while, and the two cannot be told apart.
 */
export const stateHashVersion = 2;
/** From this version on, every member can read a snapshot that is a manifest. */
export const manifestsVersion = 3;
/** From this version on, every member follows a leader that the contract has not recorded yet. */
export const unrecordedLeadersVersion = 4;
/** From this version on, a follower can find the outcome of a forwarded write in the log (forwardedWrites.ts). */
export const forwardedWritesVersion = 4;
/** From this version on, every member can apply the entries of a restore, and refuses its clients meanwhile. */
export const restoreVersion = 5;
/** From this version on, every member can copy the files of a restore, and switch to them. */
export const stagedRestoreVersion = 6;
/** From this version on, every member protects private keys, and can apply entries that hide their names. */
export const privateStateVersion = 6;
/** From this version on, every leader enforces the owners' shares, and goes by the stored records of protection. */
export const ownersVersion = 7;
/** From this version on, every member can read a log that suspends a member. */
export const suspensionsVersion = 7;
/** From this version on, every member can read masked files (storage/mask.ts). */
export const masksVersion = 8;
/** From this version on, every member accepts a login token that its use has extended. */
export const tokenUsesVersion = 8;

export const versionKey = toBytes("clusterVersion");

/** @param moment the point at which to read the version. If omitted, the newest version is read, committed or not. */
export function readClusterVersion(store: Store, moment?: Pick<Moment, "system">): number {
  return Number(createLookup(store, moment?.system ?? Number.POSITIVE_INFINITY)(versionKey) ?? 1);
}

export function encodeRaiseVersion(version: number): Uint8Array {
  const author = { caller: null, idempotencyKey: null };
  return encodeRequest({ ...author, service: "cluster-version", command: String(version) });
}

export class VersionError extends ClusterError<{
  readonly code: "version.unknown";
  readonly version: number;
  readonly known: number;
}> {}

/** @throws VersionError when entries may need a version that this program does not support */
export function requireSupportedVersion(store: Store, known = newestVersion): void {
  const version = readClusterVersion(store);
  if (version <= known) return;
  throw new VersionError(
    { code: "version.unknown", version, known },
    `the cluster's version is ${version}, and this program supports versions up to ${known}: start this member with ` +
      "the release that the others run, or a later one",
  );
}
