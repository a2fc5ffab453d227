/**
 * Reads the values that a data directory keeps in files. Each is checked against its hash in the index. The manifest's
 * seal cannot be checked here, because only the enclaves have its key.
 */

import type { StagedValues } from "../../node/src/stateMachine/backup/switchToStaged.ts";
import { FileReader } from "../../node/src/storage/storeFiles/dataFile.ts";
import type { Manifest } from "../../node/src/storage/storeFiles/manifest.ts";
import { stagedFileName } from "../../node/src/storage/storeFiles/stagedFiles.ts";
import { decodeValue, matchesValueHash } from "../../node/src/storage/storeFiles/valueReader.ts";
import { findVersion, type Keyspace } from "../../node/src/store/keyspace.ts";
import {
  noHold,
  StoredVersion,
  sizeInFile,
  type ValueFile,
  type ValueReader,
  ValueUnavailableError,
} from "../../node/src/store/storedValues.ts";
import type { Version } from "../../node/src/store/version.ts";
import { saltBytes } from "../../node/src/store/writes.ts";

/** A file of values that is only read, with blocking calls and without a cache. */
class ReadOnlyFile implements ValueFile {
  readonly name: string;
  readonly content: FileReader;
  readonly reader: ValueReader = {
    read(version, start, end) {
      const bytes = readChecked(version);
      if (bytes === null) throw new ValueUnavailableError(version.modRevision);
      return bytes.toString("latin1", start, end);
    },
    isCached: () => true,
    load: () => Promise.resolve(),
    hold: () => noHold,
  };

  constructor(directory: string, name: string) {
    this.name = name;
    this.content = new FileReader(directory, name);
  }
}

export function listValueFiles(directory: string, manifest: Manifest): ValueFile[] {
  return manifest.values.map(({ name }) => new ReadOnlyFile(directory, name));
}

/** For a log that switches to the files of a restore. */
export function openStagedValues(directory: string): StagedValues {
  return {
    open: ({ fileNumber }) => new ReadOnlyFile(directory, stagedFileName(fileNumber)),
    adopt: () => undefined,
  };
}

/**
 * @param otherKeyspaces loaders for the keyspaces in other members' directories; each is called only if it is needed
 * @returns null if the value is damaged or missing in all directories
 */
export function readValue(
  version: Version,
  otherKeyspaces: readonly (() => Keyspace)[],
): Buffer | null {
  if (!(version instanceof StoredVersion)) return Buffer.from(version.value ?? "", "latin1");
  const localBytes = readChecked(version);
  if (localBytes !== null) return localBytes.subarray(saltBytes);
  for (const load of otherKeyspaces) {
    const copy = findVersion(load(), version.key, version.modRevision);
    if (copy === null) continue;
    const bytes =
      copy instanceof StoredVersion
        ? readChecked(copy)
        : Buffer.from(copy.salt + (copy.value ?? ""), "latin1");
    if (bytes !== null && matchesValueHash(version, bytes)) return bytes.subarray(saltBytes);
  }
  return null;
}

/** @returns salt ‖ value; null if they are damaged or missing */
function readChecked(version: StoredVersion): Buffer | null {
  const { file, offset } = version;
  if (!(file instanceof ReadOnlyFile)) return null;
  const bytes = file.content.readBlocking(offset, sizeInFile(version));
  // Close the file after each read: reading in key order may jump between more files than a process can keep open.
  file.content.close();
  return decodeValue(version, bytes);
}
