/**
 * The files that hold the store, next to the journal. All keys and the hashes of large values are in memory. The values
 * are in `*.values`, the keys in `*.index`, and a snapshot's state is a manifest that lists these files.
 *
 * Safety does not depend on the disk: the manifest is authenticated by an HMAC (its seal), and everything else is checked against it. Invariant: a
 * manifest exists only once its files are durable, and they stay until a later manifest is durable.
 */
import { join } from "node:path";
import type { Snapshot } from "../../consensus/state/snapshot.ts";
import type { Count, Log } from "../../runtime/ports.ts";
import type { StoreFiles, StoreFilesOptions } from "../../runtime/state/storeFiles.ts";
import { isWithin } from "../../store/bytes.ts";
import { isManifest } from "../../store/snapshot.ts";
import type { Steps } from "../../store/steps.ts";
import type { Store } from "../../store/store.ts";
import type { StoredVersion } from "../../store/storedValues.ts";
import type { Disk } from "../disk.ts";
import { isSystemError, StorageError } from "../faults.ts";
import { readSnapshot, snapshotPath } from "../snapshots.ts";
import type { WriteRetrier } from "../writeRetrier.ts";
import { FileReader, listDataFiles } from "./dataFile.ts";
import { trackDiskRoom } from "./diskRoom.ts";
import { readDiskSpace } from "./diskSpace.ts";
import { createMaintenance } from "./maintenance.ts";
import { countIndexBytes, isSealed, listFiles, parseManifest } from "./manifest.ts";
import { readIndex } from "./readIndex.ts";
import { createRetention } from "./retention.ts";
import { createScrubber } from "./scrubber.ts";
import { createSnapshotWriter } from "./snapshotWriter.ts";
import { createStagedFiles } from "./stagedFiles.ts";
import { createTransfer, type TransferOptions } from "./transfer.ts";
import { createValueFiles } from "./valueFiles.ts";
import type { ValueMasking } from "./valueMask.ts";
import { createValueRepair } from "./valueRepair.ts";
import { createWriteValues } from "./writeValues.ts";

/** The interface through which the journal manages the store's files. */
export type StoreDirectory = {
  readonly files: StoreFiles;
  /** Call this when a snapshot has replaced the one on the disk. */
  markDurable(state: Uint8Array): void;
  close(): Promise<void>;
};

export type StoreDirectoryOptions = StoreFilesOptions & {
  readonly directory: string;
  readonly disk: Disk;
  readonly retrier: WriteRetrier;
  readonly log: Log;
  readonly count: Count;
  /** The files that the snapshot on the disk names. */
  readonly durableFiles: readonly string[];
};

/**
 * Minimum size of a value that is stored in a file. A shorter value takes hardly more memory than its hash and its
 * location.
 */
export const storedBytesMin = 256;

/** A starting member has this long to reach the others, before it checks values that it may have to fetch from them. */
const rejoinMs = 10_000;

export function openStoreDirectory(options: StoreDirectoryOptions): StoreDirectory {
  const { directory } = options;
  const removals = new Set<Promise<unknown>>();
  const components = createComponents(options, {
    onRelease: () => deleteUnneeded(),
    hasDurableManifest: () => durableFiles.length > 0,
    waitForRemovals: () => Promise.all(removals),
  });
  const { retention, values, maintenance, scrubber, writer, transfer, unavailable } = components;
  const staged = openStagedFiles(options, components);
  let { durableFiles } = options;
  /** Until the store is up to date, unknown files are kept, because they may belong to an interrupted transfer. */
  let phase: "starting" | "running" | "closed" = "starting";
  let switchStore = (): void => undefined;

  function deleteUnneeded(): void {
    if (phase !== "running") return;
    for (const name of retention.selectUnneeded(listFilesOrNone(directory))) {
      const file = values.find(name);
      if (file === undefined || values.appender.isWritten(file)) remove(name);
      else void values.appender.flush().then((isWritten) => isWritten && deleteUnneeded());
    }
  }

  function remove(name: string): void {
    values.forget(name);
    const untrack = () => removals.delete(removal);
    const removal: Promise<unknown> = options.disk
      .remove(join(directory, name))
      .then(untrack, untrack);
    removals.add(removal);
  }

  function* read(
    snapshot: Pick<Snapshot, "at" | "state">,
    decodeLegacy: Steps<Store | null>,
  ): Steps<Store | null> {
    const manifest = parseManifest(snapshot.state);
    const previousFiles = [...retention.inUse()];
    maintenance.cancel();
    scrubber.cancel();
    values.appender.endFile();
    writer.reset(null);
    retention.keepForSnapshot(snapshot.state, listFiles(manifest));
    const missingCount = transfer.finish(snapshot.state);
    switchStore = () => {
      for (const name of previousFiles) retention.retire(name);
      for (const { name } of manifest?.values ?? []) retention.markInUse(name);
      writer.reset(manifest);
      unavailable.clear();
      scrubber.reset(manifest === null ? 0 : missingCount);
      // The snapshot may have become durable before it was read.
      deleteUnneeded();
    };
    if (!isManifest(snapshot.state)) {
      // Each start writes all values of a legacy snapshot to files again. Delete the previous copy first, because the
      // disk may not have room for both.
      if (phase === "starting")
        for (const name of retention.selectUnneeded(listFilesOrNone(directory))) remove(name);
      return yield* decodeLegacy;
    }
    if (manifest === null) return null;
    if (!isSealed(snapshot.state, snapshot.at, options.sealKeys.accepted()))
      throw unsealedError(directory);
    const files = manifest.values.map(({ name, bytes }) => values.open(name, bytes));
    return (yield* readIndex(manifest, { directory, files })) ?? failOnIndex(directory);
  }

  const files: StoreFiles = {
    staged,
    values: createValueWriter(components, staged),
    ...createSnapshotMethods(components),
    read,
    noteRestored: () => switchStore(),
    maintain(store) {
      if (phase === "starting") {
        phase = "running";
        deleteUnneeded();
      }
      transfer.releaseUnneeded();
      if (phase !== "running") return;
      // Until snapshots are manifests, files emptied by cleaning can be deleted at once.
      maintenance.run(store.data, !writer.isRewriteDue() || writer.lastManifest() === null);
      scrubber.run(store.data);
      components.room.maintain(store);
    },
    checkOnly: createEarlyCheck(components, () => phase === "closed"),
    ...createPeerMethods(components),
    ...createReports(directory, components),
  };

  return {
    files,
    markDurable(state) {
      transfer.keepOffered();
      durableFiles = listFiles(parseManifest(state));
      retention.markDurable(state, durableFiles);
      staged.markDurable(parseManifest(state));
    },
    async close() {
      phase = "closed";
      maintenance.cancel();
      scrubber.cancel();
      writer.reset(null);
      await values.close();
    },
  };
}

type Components = ReturnType<typeof createComponents>;

function openStagedFiles(
  { directory, inMemoryKeys, durableFiles }: StoreDirectoryOptions,
  components: Components,
) {
  return createStagedFiles({
    ...components,
    unknownFiles: listDataFiles(directory).filter((name) => !durableFiles.includes(name)),
    belongsInFile: (key, valueBytes) =>
      valueBytes >= storedBytesMin && !inMemoryKeys.some((keys) => isWithin(key, keys)),
  });
}

function createValueWriter(
  { values, retention, masking }: Components,
  staged: StoreFiles["staged"],
): StoreFiles["values"] {
  return {
    accepts: (key, value) => staged.belongsInFile(key, value.length),
    store: values.store,
    drained: values.appender.drained,
    hold: retention.clients.open,
    beginMasking() {
      masking.isOn = true;
    },
  };
}

function createEarlyCheck(
  { maintenance, scrubber }: Components,
  isClosed: () => boolean,
): StoreFiles["checkOnly"] {
  const dueMs = performance.now() + rejoinMs;
  return ({ data }) => {
    if (isClosed() || performance.now() < dueMs) return;
    maintenance.run(data, false);
    scrubber.run(data);
  };
}

function createSnapshotMethods({
  writer,
}: Components): Pick<
  StoreFiles,
  "write" | "estimateWriteBytes" | "wantsSnapshot" | "requestRewrite"
> {
  return {
    write: writer.write,
    estimateWriteBytes: writer.estimateBytes,
    wantsSnapshot: writer.isRewriteDue,
    requestRewrite: writer.requestRewrite,
  };
}

function createPeerMethods({
  transfer,
  values,
  repairs,
}: Components): Pick<StoreFiles, "fetch" | "readPiece" | "readValues"> {
  return {
    fetch: transfer.fetch,
    readPiece: transfer.readPiece,
    readValues: (versions, onValue) =>
      values.reader.readLocal(versions, onValue).then(repairs.repairIfNew),
  };
}

function createReports(
  directory: string,
  { room, scrubber, repairs, unavailable }: Components,
): Pick<StoreFiles, "hasFreeSpace" | "measureRoom" | "spareBytes" | "usage" | "integrity"> {
  return {
    hasFreeSpace: async () => (await room.measure()).level === "free",
    measureRoom: room.measure,
    spareBytes: room.spareBytes,
    usage: () => ({
      bytes: measureFiles(directory),
      unavailableValues: unavailable.size,
    }),
    integrity: () => ({
      damagedValues: repairs.countDamaged(),
      missingValues: unavailable.size,
      uncheckedBytes: scrubber.uncheckedBytes(),
      checkedAgoMs: Math.round(scrubber.ageMs()),
      repairedValues: repairs.countRepaired(),
    }),
  };
}

function createComponents(
  options: StoreDirectoryOptions,
  {
    onRelease,
    hasDurableManifest,
    waitForRemovals: removed,
  }: { readonly onRelease: () => void; readonly hasDurableManifest: () => boolean } & Pick<
    TransferOptions,
    "waitForRemovals"
  >,
) {
  const { directory, retrier, log, count } = options;
  const retention = createRetention(options.durableFiles, onRelease);
  const unavailable = new Set<StoredVersion>();
  const masking: ValueMasking = { isOn: false };
  const writeValues = createWriteValues(options.disk, masking);
  const repairs = createValueRepair({
    ...options,
    unavailable,
    writeValues,
    isAwaited: (version): boolean => scrubber.isAwaited(version),
    onDamageFound: (files): void => scrubber.requestCheck(files),
  });
  const values = createValueFiles({ ...options, retention, masking, repair: repairs.repair });
  const shared = { ...options, values, writeValues, retention, masking };
  const writer = createSnapshotWriter({ ...shared, onWritten: retrier.createReporter() });
  const room = trackDiskRoom({
    directory,
    measureIndexBytes: () => countIndexBytes(writer.lastManifest()?.index ?? []),
    measureValueBytes: () => measureFiles(directory, ".values"),
    onBelowReserve: () => retention.clients.shrinkTo(0),
    requestRewrite: writer.requestRewrite,
  });
  const maintenance = createMaintenance({
    ...shared,
    unavailable,
    spareBytes: room.spareBytes,
    readFreeBytes: async () => (await readDiskSpace(directory)).freeBytes,
    onCleaned() {
      writer.requestRewrite();
      onRelease();
    },
  });

  const { lastManifest } = writer;
  const scrubber = createScrubber({
    ...shared,
    unavailable,
    lastManifest,
    onIndexDamaged: onDamaged,
    checkManifest() {
      if (hasDurableManifest() && !isSnapshotReadable(directory)) rewrite(snapshotPath(directory));
    },
  });

  function onDamaged(name: string): void {
    if (name.endsWith(".values")) scrubber.requestCheck();
    else if (listFiles(lastManifest()).includes(name)) rewrite(join(directory, name));
  }

  function rewrite(file: string): void {
    if (writer.isRewriteDue()) return;
    count("journal_damaged_total");
    log.error({ file }, "the index is damaged: writing it again");
    writer.requestRewrite();
  }

  const onWritten = retrier.createReporter();
  const transfer = createTransfer({ ...shared, waitForRemovals: removed, onWritten, onDamaged });
  return {
    room,
    retention,
    masking,
    values,
    writeValues,
    repairs,
    scrubber,
    maintenance,
    writer,
    transfer,
    unavailable,
  };
}

function measureFiles(directory: string, suffix = ""): number {
  return listFilesOrNone(directory)
    .filter((name) => name.endsWith(suffix))
    .reduce((sum, name) => sum + new FileReader(directory, name).readSize(), 0);
}

function isSnapshotReadable(directory: string): boolean {
  try {
    return (readSnapshot(directory) ?? "damaged") !== "damaged";
  } catch (error) {
    if (!(error instanceof StorageError)) throw error;
    return false;
  }
}

/** Returns no files if the directory cannot be read. Unneeded files are then deleted after the next snapshot. */
function listFilesOrNone(directory: string): string[] {
  try {
    return listDataFiles(directory);
  } catch (error) {
    if (!isSystemError(error)) throw error;
    return [];
  }
}

function unsealedError(directory: string): StorageError {
  const path = snapshotPath(directory);
  return new StorageError(
    { code: "storage.unsealed", path },
    `${path} is not sealed with this cluster's key: it was changed outside the enclave, or written by another app, or under a KMS root whose key was not saved. ` +
      "If the KMS root was rotated and the file WALLET_SECRET.keys is lost, restore that file or replace this member. " +
      "Otherwise, if the other members are healthy, empty the data directory, and this member will fetch the state from them",
  );
}

/** The index was checked a moment ago, at start-up or after its transfer, so it must have changed since. */
function failOnIndex(directory: string): never {
  const reason = "a file of the index changed while it was read";
  throw new StorageError(
    { code: "storage.unusable", path: directory, reason },
    `cannot use ${directory}: ${reason}; check the disk, and start the node again`,
  );
}
