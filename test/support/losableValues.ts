/** Stands in for the value files, with values that a test can make unavailable at all members. */

import {
  noHold,
  StoredVersion,
  unavailable,
  type ValueReader,
  ValueUnavailableError,
  type ValueWriter,
} from "../../node/src/store/storedValues.ts";
import { hashValue } from "../../node/src/store/writes.ts";
import { storeOptions } from "./storeCommands.ts";

export function createLosableValues() {
  const contents: string[] = [];
  const lostKeys = new Set<string>();
  const counts = { loads: 0 };
  const reader: ValueReader = {
    read({ key, offset, modRevision }, start, end) {
      if (lostKeys.has(key)) throw new ValueUnavailableError(modRevision);
      return contents[offset]?.slice(start, end) ?? "";
    },
    isCached: ({ key, cachePosition }) => cachePosition >= 0 && !lostKeys.has(key),
    async load(versions) {
      counts.loads += 1;
      for (const version of versions)
        version.cachePosition = lostKeys.has(version.key) ? unavailable : 0;
    },
    hold: () => noHold,
  };
  const file = { name: "values", reader, isDeleted: false };
  const values: ValueWriter = {
    accepts: () => true,
    store: (version) =>
      new StoredVersion(version, {
        file,
        offset: contents.push(version.salt + version.value) - 1,
        valueBytes: version.value.length,
        valueHash: hashValue(version, storeOptions.sha256),
      }),
    drained: () => null,
    beginMasking: () => undefined,
    hold: reader.hold,
  };
  return { values, lostKeys, counts, file };
}
