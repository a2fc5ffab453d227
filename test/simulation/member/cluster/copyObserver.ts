/**
 * Tells a machine's `Copies` what becomes durable on its disk. Each store that the member reads, after a restart or a
 * transfer, must still have those values. So a destroyed copy is found even if another member has one more.
 */
import type { Write } from "../../../../node/src/consensus/effect.ts";
import type { Journal } from "../../../../node/src/runtime/ports.ts";
import type { StoreFiles } from "../../../../node/src/runtime/state/storeFiles.ts";
import { parseManifest } from "../../../../node/src/storage/storeFiles/manifest.ts";
import { versionAt } from "../../../../node/src/store/keyspace.ts";
import { historyBegin, type Moment, type Store } from "../../../../node/src/store/store.ts";
import type { StoredVersion } from "../../../../node/src/store/storedValues.ts";
import { unmaskContent } from "../../../support/searchFiles.ts";
import { isOnDisk, listVersionsInFiles, requireExcuse } from "../oracle/fileChecks.ts";
import { dataDirectory } from "../system/fs.ts";
import { outside, post } from "../system/scheduler.ts";
import type { Machine } from "./machine.ts";

/** Call this before the member opens its files. */
export function observeCopies(journal: Journal, machine: Machine): void {
  const { openStoreFiles, write } = journal;
  const observed: Pick<Journal, "openStoreFiles" | "write"> = {
    openStoreFiles: (options) => observeFiles(openStoreFiles(options), machine),
    async write(writes) {
      await write(writes);
      // A process may be ahead of the time at which it is killed. Then this task never runs.
      post(outside, 0, () => noteDurable(machine, writes));
    },
  };
  Object.assign(journal, observed);
}

function noteDurable({ copies, disk }: Machine, writes: readonly Write[]): void {
  for (const write of writes) {
    if (write.kind === "entries") copies.noteDurableEntries(write.entries);
    if (!("snapshot" in write)) continue;
    const { state } = write.snapshot;
    // The journal skips a snapshot that a later one has overtaken.
    const file = Buffer.from(disk.files.get(`${dataDirectory}/snapshot`)?.bytes ?? []);
    if (unmaskContent(file).includes(Buffer.from(state))) copies.noteDurableSnapshot(state);
  }
}

function observeFiles(files: StoreFiles, machine: Machine): StoreFiles {
  /** A transfer may have verified a copy that was damaged since, and may yet install it in place of a repaired one. */
  let isTransferring = false;

  function hashDurable(versions: readonly StoredVersion[]): Set<string> {
    const durable = versions.filter(
      (version) =>
        machine.disk.isDurable(`${dataDirectory}/${version.file.name}`) &&
        isOnDisk(machine, version),
    );
    return new Set(durable.map(({ valueHash }) => valueHash));
  }

  return {
    ...files,
    fetch(...args) {
      isTransferring = true;
      return files.fetch(...args);
    },
    // A value that was repaired counts again from the next snapshot on.
    *write(store, moment, position) {
      const versions = machine.mayLackValues ? listKept(store, moment) : [];
      const filesBefore = versions.map(({ file }) => file);
      const state = yield* files.write(store, moment, position);
      const unmoved = versions.filter(({ file }, index) => file === filesBefore[index]);
      if (state !== null && !isTransferring)
        machine.copies.noteSnapshot(state, hashDurable(unmoved));
      return state;
    },
    *read(snapshot, decodeOlder) {
      isTransferring = false;
      const store = yield* files.read(snapshot, decodeOlder);
      const manifest = parseManifest(snapshot.state);
      if (store === null || manifest === null) return store;
      const kept = listKept(store, manifest.at);
      for (const version of kept) if (!isOnDisk(machine, version)) requireExcuse(machine, version);
      machine.copies.noteSnapshot(snapshot.state, hashDurable(kept));
      return store;
    },
  };
}

/** The versions that are committed and not compacted at this moment. */
function listKept({ data }: Store, moment: Moment): StoredVersion[] {
  const begin = historyBegin(moment);
  return listVersionsInFiles(data).filter((version) =>
    version.modRevision > begin
      ? version.modRevision <= moment.data
      : versionAt(data, version.key, begin) === version,
  );
}
