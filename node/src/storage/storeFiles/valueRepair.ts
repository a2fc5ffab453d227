/** Reports damaged values, fetches them from other members, and writes them back to their files. */
import type { Count, Log } from "../../runtime/ports.ts";
import type { FetchValues } from "../../runtime/state/storeFiles.ts";
import { type StoredVersion, splitIntoBatches } from "../../store/storedValues.ts";
import { isSystemError } from "../faults.ts";
import {
  getOpenFile,
  matchesValueHash,
  type OnValue,
  type OpenValueFile,
  readFromMemory,
  type ValueReaderOptions,
} from "./valueReader.ts";
import type { WriteValues } from "./writeValues.ts";

export type ValueRepair = {
  readonly repair: ValueReaderOptions["repair"];
  /** Starts to repair the values that are not known to be damaged yet. So two members never keep asking each other. */
  repairIfNew(damaged: readonly StoredVersion[]): void;
  /** The number of damaged values that are not repaired yet, including the unavailable ones. */
  countDamaged(): number;
  countRepaired(): number;
};

export type ValueRepairOptions = {
  readonly writeValues: WriteValues;
  readonly log: Pick<Log, "info" | "warn" | "error">;
  readonly count: Count;
  readonly fetchValues: FetchValues;
  /** Whether the value may never have reached this disk. It is then fetched without counting as damaged or repaired. */
  readonly isAwaited: (version: StoredVersion) => boolean;
  /** Called when damage is found. There is often more damage nearby. */
  readonly onDamageFound: (files: readonly OpenValueFile[]) => void;
  /** Values that could not be fetched or written back stay in this set until they are repaired. */
  readonly unavailable: Set<StoredVersion>;
};

/** Even with the largest value added, a batch of this size fits into one message between members. */
export const requestBytesMax = 524_288;
/** Limits repeated log messages: a lost file has thousands of values, which are found in many batches. */
const logEveryMs = 10_000;

type Fetched = {
  readonly version: StoredVersion;
  readonly file: OpenValueFile;
  readonly offset: number;
  readonly bytes: Uint8Array;
};

export function createValueRepair(options: ValueRepairOptions): ValueRepair {
  const { writeValues, log, count, fetchValues, unavailable } = options;
  const shouldLog = createLogLimiter();
  /** The values whose first repair is in progress. */
  const repairing = new Set<StoredVersion>();
  /** The values in `repairing` and `unavailable` that this disk has never had. */
  const awaited = new WeakSet<StoredVersion>();
  let repairedCount = 0;
  const isNew = (version: StoredVersion) =>
    isNeeded(version) && !unavailable.has(version) && !repairing.has(version);

  async function fetchBatch(batch: readonly StoredVersion[], onValue: OnValue) {
    const missing = new Set(batch);
    const fetched: Fetched[] = [];
    function accept(version: StoredVersion, bytes: Uint8Array | null): boolean {
      if (bytes === null || !matchesValueHash(version, bytes)) return false;
      missing.delete(version);
      fetched.push({ version, file: getOpenFile(version), offset: version.offset, bytes });
      onValue(version, bytes);
      return true;
    }
    for (const version of batch) accept(version, readFromMemory(version));
    await fetchValues([...missing], accept);
    for (const [file, values] of Map.groupBy(fetched, (fetchedValue) => fetchedValue.file)) {
      if (!file.isDeleted) await writeBack(file, values);
    }
    return missing;
  }

  async function writeBack(file: OpenValueFile, values: readonly Fetched[]): Promise<void> {
    const { path } = file.content;
    try {
      await writeValues(path, values);
      // A client's read and the background check may repair the same value at once.
      const repaired = values.filter(({ version }) => !isNew(version) && !awaited.has(version));
      for (const { version } of values) {
        unavailable.delete(version);
        repairing.delete(version);
        awaited.delete(version);
      }
      count("values_repaired_total", undefined, repaired.length);
      repairedCount += repaired.length;
      if (repaired.length > 0 && shouldLog("repaired"))
        log.info({ file: path, values: repaired.length }, "repaired damaged values");
    } catch (error) {
      if (!isSystemError(error)) throw error;
      for (const { version } of values) unavailable.add(version);
      if (shouldLog("unwritten"))
        log.error({ file: path, error }, "could not store a fetched value");
    }
  }

  const repair: ValueRepair["repair"] = async (damaged, onValue) => {
    const found = damaged.filter(isNew);
    for (const version of found) repairing.add(version);
    for (const version of found.filter(options.isAwaited)) awaited.add(version);
    const newlyDamaged = found.filter((version) => !awaited.has(version));
    count("values_damaged_total", undefined, newlyDamaged.length);
    if (newlyDamaged.length > 0) options.onDamageFound([...new Set(newlyDamaged.map(getOpenFile))]);
    if (newlyDamaged.length > 0 && shouldLog("damaged")) {
      log.warn(
        buildLogFields(newlyDamaged),
        "values on this disk are damaged or missing: fetching them from other members",
      );
    }
    const lost: StoredVersion[] = [];
    for (const batch of splitIntoBatches(damaged, requestBytesMax)) {
      for (const version of await fetchBatch(batch, onValue)) lost.push(version);
    }
    for (const version of found) repairing.delete(version);
    const needed = lost.filter(isNeeded);
    for (const version of needed) unavailable.add(version);
    if (needed.length > 0 && shouldLog("lost")) {
      log.error(
        buildLogFields(needed),
        "no other member has supplied these values: reads of them fail until one does",
      );
    }
    return lost;
  };

  return {
    repair,
    repairIfNew(damaged) {
      if (damaged.some(isNew)) void repair(damaged.filter(isNew), () => undefined);
    },
    countRepaired: () => repairedCount,
    countDamaged: () =>
      unavailable.size +
      [...repairing].filter((version) => !unavailable.has(version) && !awaited.has(version)).length,
  };
}

/**
 * A slow reader may request a value whose file was deleted on purpose. The value is fetched, but does not count as
 * damage.
 */
function isNeeded(version: StoredVersion): boolean {
  return !getOpenFile(version).isDeleted;
}

function createLogLimiter(): (event: string) => boolean {
  const loggedMs = new Map<string, number>();
  return (event) => {
    const nowMs = performance.now();
    if (nowMs - (loggedMs.get(event) ?? Number.NEGATIVE_INFINITY) < logEveryMs) return false;
    loggedMs.set(event, nowMs);
    return true;
  };
}

/** The host may read the log, so the message contains no keys. */
function buildLogFields(versions: readonly StoredVersion[]): object {
  const [first] = versions;
  return {
    values: versions.length,
    file: first && getOpenFile(first).content.path,
    offset: first?.offset,
    revision: first?.modRevision,
  };
}
