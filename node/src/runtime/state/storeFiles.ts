/** The runtime's interface to the files that hold the store: its values, and the index that snapshots name. */
import type { Position } from "../../consensus/state/log.ts";
import type { Snapshot } from "../../consensus/state/snapshot.ts";
import type { StagedBatch } from "../../stateMachine/backup/stagedBatches.ts";
import type { StagedValues } from "../../stateMachine/backup/switchToStaged.ts";
import type { Bytes, Interval } from "../../store/bytes.ts";
import type { Keyspace } from "../../store/keyspace.ts";
import type { Steps } from "../../store/steps.ts";
import type { Moment, Store } from "../../store/store.ts";
import type { StoredVersion, ValueWriter } from "../../store/storedValues.ts";

/**
 * Asks the other members for values, one member after another.
 *
 * @param onValue receives salt ‖ value, and returns whether these bytes match the version's hash
 */
export type FetchValues = (
  versions: readonly StoredVersion[],
  onValue: (version: StoredVersion, bytes: Uint8Array) => boolean,
) => Promise<void>;

export type PieceRequest = {
  readonly name: string;
  readonly offset: number;
  readonly length: number;
  /** For a piece of the index, its SHA-256 in base64; otherwise empty. */
  readonly hash: string;
};

/** @returns null if the member is unreachable, or no longer has the file */
export type FetchPiece = (request: PieceRequest) => Promise<Uint8Array | null>;

/** The keys are the same on all members, and known only to their enclaves. They change with the KMS root. */
export type SealKeys = {
  /** The key for new snapshots. */
  current(): Uint8Array;
  /** The keys with which an existing snapshot may be sealed. */
  accepted(): readonly Uint8Array[];
};

export type StoreFilesOptions = {
  readonly sealKeys: SealKeys;
  /** Keys whose values stay in memory, because the code that reads them cannot wait for the disk. */
  readonly inMemoryKeys: readonly Interval[];
  readonly fetchValues: FetchValues;
  /** Resolves once no snapshot is being read. */
  readonly readOwnState: () => Promise<OwnState>;
  /** The states of the snapshots that this member offers to its followers. */
  readonly listOffered: () => readonly Uint8Array[];
};

/** The state that another member's snapshot would replace. */
export type OwnState = {
  readonly data: Keyspace;
  /** The payloads of the commands in the log, whether they are applied or not. */
  listCommands(): readonly Uint8Array[];
};

/** The value files of a restore that has not switched to them yet. `write` and `copy` throw the error of a write. */
export type StagedFiles = StagedValues & {
  belongsInFile(key: Bytes, valueBytes: number): boolean;
  /** @param values the bytes from which the batch's index was made */
  write(batch: StagedBatch, values: Uint8Array): Promise<void>;
  /** Verifies the batch's values on this disk, and fetches the others. */
  copy(batch: StagedBatch, from: FetchPiece): Promise<void>;
  /** The revisions of the batches whose values this boot has verified, and which are durable. */
  verified(): ReadonlySet<number>;
  /** Frees files that are no longer staged. Call it regularly, with the committed revision of the internal keys. */
  track(batches: readonly StagedBatch[], revision: number): void;
};

export type StoreFiles = {
  readonly staged: StagedFiles;
  readonly values: ValueWriter;
  /**
   * Writes the index of the store as of one moment. The store must not be compacted meanwhile.
   *
   * @returns the sealed manifest, once all its files are durable; null if the disk refused them
   */
  write(store: Store, at: Moment, position: Position): Steps<Uint8Array | null>;
  /** The approximate size of the index file that `write` would write now, beyond the latest changes. */
  estimateWriteBytes(store: Store, at: Moment): number;
  /** Whether a snapshot should be taken at once, to free files or to replace a damaged index. */
  wantsSnapshot(): boolean;
  /** Makes the next `write` replace all files of the index. */
  requestRewrite(): void;
  /**
   * Reads a snapshot's store. Call `noteRestored` when it has replaced the previous store.
   *
   * @param decodeOlder reads a state that is not a manifest
   * @throws StorageError storage.unsealed, storage.unusable
   */
  read(
    snapshot: Pick<Snapshot, "at" | "state">,
    decodeOlder: Steps<Store | null>,
  ): Steps<Store | null>;
  noteRestored(): void;
  /**
   * Starts the garbage collection and integrity checks of the files that are due. Call it several times a second while
   * the store is up to date.
   */
  maintain(store: Store): void;
  /** In place of `maintain` until the store is up to date: checks and repairs the values, but deletes nothing. */
  checkOnly(store: Store): void;
  /**
   * Verifies the values of another member's snapshot, and fetches those that are not intact here. One call at a time.
   *
   * @returns this member's own manifest of the same state, once its files are durable; null if they are not complete
   */
  fetch(
    snapshot: Pick<Snapshot, "at" | "state">,
    from: FetchPiece,
    isCancelled?: () => boolean,
  ): Promise<Uint8Array | null>;
  /** Serves another member's `fetch`. */
  readPiece: FetchPiece;
  /** Serves another member's `fetchValues`. Damaged values are left out, and their repair begins. */
  readValues(
    versions: readonly StoredVersion[],
    onValue: (version: StoredVersion, bytes: Uint8Array) => void,
  ): Promise<unknown>;
  /** Whether the disk has room for more keys, beyond a reserve for the log, the index and cleaning. */
  hasFreeSpace(): Promise<boolean>;
  measureRoom(): Promise<DiskRoom>;
  /** As of the last measurement. */
  spareBytes(): number;
  usage(): FileUsage;
  integrity(): FileIntegrity;
};

export type DiskRoom = {
  /** `reclaiming`: the disk is below its reserve, but only until history and garbage are freed. */
  readonly level: "free" | "reclaiming" | "full";
  /** The free space beyond the reserve. */
  readonly spareBytes: number;
};

export type FileUsage = {
  /** The total size of the value files and index files on the disk, including those that wait for deletion. */
  readonly bytes: number;
  /** The number of values that are damaged here, and that no member has supplied. */
  readonly unavailableValues: number;
};

export type FileIntegrity = {
  /** The number of values that were found damaged here, and are not repaired yet. */
  readonly damagedValues: number;
  /** How many of those could not be fetched from any member, or could not be written back. */
  readonly missingValues: number;
  /** How much of the value files has not been checked since the start, or since damage was found. */
  readonly uncheckedBytes: number;
  /** The time since a check of all values last ended, or since the start if none has. */
  readonly checkedAgoMs: number;
  /** Since the start. */
  readonly repairedValues: number;
};
