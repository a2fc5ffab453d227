/** Reads keys like etcd's Range and RangeStream. */

import { type Bytes, type Interval, intersect, singleKey } from "../../store/bytes.ts";
import { findErasure } from "../../store/erasures.ts";
import { countSomeKeys } from "../../store/keyCount.ts";
import { isKept, type Keyspace, readKeyPage, visitInSteps } from "../../store/keyspace.ts";
import { type Steps, sortSteps } from "../../store/steps.ts";
import type { Moment, Store } from "../../store/store.ts";
import { ValueUnavailableError, valueSize } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import { numbersBytes, responseBytesMax } from "../limits.ts";
import { EtcdError } from "./errors.ts";
import { cacheSize, measureKeyValue, readValues, toKeyValue } from "./keyValues.ts";
import { createHeader, type KeyValue, type RangeRequest, type RangeResponse } from "./schema.ts";
import { sortByValue } from "./sortByValue.ts";
import { visibleIntervals } from "./visibleKeys.ts";

/** The keys at one revision. */
export type ReadView = {
  readonly data: Keyspace;
  /** The newest revision that may be read. */
  readonly revision: number;
  readonly compacted: number;
  /** Like `compacted`, for the history that the owner of a private key has erased. */
  readonly findErased: (key: Bytes) => number;
};

export function createReadView(store: Store, moment: Moment): ReadView {
  return {
    data: store.data,
    revision: moment.data,
    compacted: moment.compacted,
    findErased: (key) => findErasure(store, moment, key).revision,
  };
}

/**
 * Converts etcd's `key` and `range_end` to an interval. An empty end means one key, and an end of one zero byte means
 * all keys from `key` on.
 */
export function toInterval(key: Bytes, end: Bytes): Interval {
  if (end === "") return singleKey(key);
  return { from: key, to: end === "\0" ? null : end };
}

/** @throws EtcdError compacted, futureRevision, emptyKey, rangeTooLarge */
export function* range(reading: ReadView, request: RangeRequest): Steps<RangeResponse> {
  const { key, range_end, limit, keys_only } = request;
  const revision = resolveRangeRevision(reading, request);
  const selection = createSelection(request, reading.data);
  let count = 0;
  for (const interval of visibleIntervals(toInterval(key, range_end))) {
    let rest: Interval | null = interval;
    while (rest !== null) {
      if (!isKept(reading.data, revision)) throw new EtcdError("compacted");
      const keysNeeded = selection.keysNeeded();
      if (keysNeeded === 0) {
        const counted = countSomeKeys(reading.data, rest, revision);
        count += counted.count;
        rest = counted.rest;
      } else {
        const page = readKeyPage(reading.data, rest, revision, keysNeeded);
        count += page.versions.length;
        selection.add(page.versions);
        rest = page.rest;
      }
      if (rest !== null) yield;
    }
  }
  try {
    const kvs = yield* readSelected(yield* selection.selectedVersions(), keys_only);
    return {
      header: createHeader(reading.revision),
      kvs,
      more: limit > 0 && selection.matchCount() > limit,
      count,
    };
  } catch (error) {
    // After a compaction, garbage collection (cleaning.ts) may have deleted the files that held these values.
    const isCleaned = error instanceof ValueUnavailableError && !isKept(reading.data, revision);
    throw isCleaned ? new EtcdError("compacted") : error;
  }
}

function resolveRangeRevision(reading: ReadView, request: RangeRequest): number {
  if (request.key === "") throw new EtcdError("emptyKey");
  const revision = resolveRevision(reading, request.revision);
  if (revision < reading.findErased(request.key)) throw new EtcdError("compacted");
  return revision;
}

/** @throws EtcdError emptyKey, streamSorted, streamFiltered */
export function requireStreamable(request: RangeRequest): void {
  if (request.key === "") throw new EtcdError("emptyKey");
  if (createComparator(request) !== null) throw new EtcdError("streamSorted");
  if (isFiltered(request)) throw new EtcdError("streamFiltered");
}

/** A chunk ends with the key that reaches this size. With the largest value it stays below gRPC's default of 4 MiB. */
const chunkBytes = 262_144;

/**
 * Selects the next keys of a streamed range: those that begin at `from`, and at most `limit`. It reads no value from disk,
 * and the caller must stop it if its revision is dropped.
 *
 * @throws EtcdError compacted
 */
export function* selectChunk(
  reading: ReadView,
  request: RangeRequest,
  from: Bytes,
): Steps<{ readonly kvs: readonly KeyValue[]; readonly bytes: number }> {
  const revision = resolveRangeRevision(reading, request);
  const kvs: KeyValue[] = [];
  let bytes = 0;
  const hasRoom = () => bytes < chunkBytes && kvs.length < request.limit;
  for (const interval of visibleIntervals(toInterval(request.key, request.range_end))) {
    const rest = intersect(interval, { from, to: null });
    if (rest === null || !hasRoom()) continue;
    yield* visitInSteps(reading.data, rest, revision, (version) => {
      const kv = toKeyValue(version, request.keys_only);
      kvs.push(kv);
      bytes += numbersBytes + measureKeyValue(kv);
      return hasRoom();
    });
  }
  return { kvs, bytes };
}

function* readSelected(selected: readonly Version[], keysOnly: boolean): Steps<KeyValue[]> {
  const kvs: KeyValue[] = [];
  let bytes = 0;
  for (const version of selected) {
    const kv = toKeyValue(version, keysOnly);
    bytes += measureKeyValue(kv);
    if (kvs.push(kv) * numbersBytes + bytes > responseBytesMax)
      throw new EtcdError("rangeTooLarge");
    if (kvs.length % keysAtOnce === 0) yield;
  }
  cacheSize(kvs, bytes);
  if (bytes < largeResponseBytes) yield* readValues(kvs);
  return kvs;
}

/** A response below this size is encoded at once. A larger response reads its values while it is sent. */
export const largeResponseBytes = 1_048_576;

/** Keys converted per step, which takes about 0.1 ms. */
const keysAtOnce = 500;

/**
 * For a `limit` up to this number, matching keys are inserted into a sorted list as they are found. Sorting all of them
 * would take many times longer.
 */
const insertionSortMax = 1_000;

/** Whether all matching keys have to be sorted. */
export function sortsAll(request: RangeRequest): boolean {
  const { limit, count_only } = request;
  const hasSmallLimit = limit > 0 && limit <= insertionSortMax;
  return !count_only && !hasSmallLimit && createComparator(request) !== null;
}

/** Selects the matching keys that go into the response. */
function createSelection(request: RangeRequest, { fileBytes }: Keyspace) {
  const { limit, count_only, keys_only } = request;
  const order = createComparator(request);
  const filter = isFiltered(request);
  const selectedMax = limit > 0 ? limit : Number.POSITIVE_INFINITY;
  const isByValue = request.sort_target === "VALUE" && fileBytes > 0;
  const hasSmallLimit = selectedMax <= insertionSortMax && !isByValue;
  const matches: Version[] = [];
  let [matchCount, bytes] = [0, 0];

  function checkResponseSize(version: Version): void {
    bytes += numbersBytes + version.key.length + (keys_only ? 0 : valueSize(version));
    if (bytes > responseBytesMax) throw new EtcdError("rangeTooLarge");
  }

  function select(version: Version): void {
    if (order !== null && hasSmallLimit)
      insertInOrder(matches, version, { order, countMax: selectedMax });
    else if (order !== null || matches.length < selectedMax) matches.push(version);
    // Without a limit, this key is in the response whatever else is found.
    if (limit <= 0) checkResponseSize(version);
  }

  return {
    matchCount: () => matchCount,
    /** How many more keys could change the response. One key beyond the limit is needed to set `more`. */
    keysNeeded(): number {
      if (count_only || (order === null && matchCount > selectedMax)) return 0;
      return order === null && !filter ? selectedMax + 1 - matchCount : Number.POSITIVE_INFINITY;
    },
    add(versions: readonly Version[]): void {
      for (const version of versions) {
        if (filter && !passesFilter(version, request)) continue;
        matchCount += 1;
        select(version);
      }
    },
    selectedVersions: () =>
      sortAndLimit(matches, {
        valueSign: isByValue ? sortSign(request) : null,
        order: hasSmallLimit ? null : order,
        countMax: selectedMax,
      }),
  };
}

type Sorting = {
  /** Set if the versions are sorted by values that may be in files. */
  readonly valueSign: number | null;
  /** null if the versions are already in order. */
  readonly order: Order | null;
  readonly countMax: number;
};

function* sortAndLimit(
  versions: readonly Version[],
  { valueSign, order, countMax }: Sorting,
): Steps<readonly Version[]> {
  let sorted = versions;
  if (valueSign !== null) sorted = yield* sortByValue(versions, valueSign);
  else if (order !== null) sorted = yield* sortSteps(versions, order);
  return sorted.slice(0, countMax);
}

type Order = (a: Version, b: Version) => number;

/** Inserts the version after any equal versions. If the list is full, its last version is dropped. */
function insertInOrder(
  sorted: Version[],
  version: Version,
  { order, countMax }: { readonly order: Order; readonly countMax: number },
): void {
  const last = sorted.at(-1);
  const isFull = sorted.length === countMax;
  if (isFull && last !== undefined && order(version, last) >= 0) return;
  if (isFull) sorted.pop();
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    const other = sorted[middle];
    if (other !== undefined && order(version, other) >= 0) low = middle + 1;
    else high = middle;
  }
  sorted.splice(low, 0, version);
}

/** @param requested 0 for the newest revision */
export function resolveRevision({ revision, compacted }: ReadView, requested: number): number {
  if (requested > revision) throw new EtcdError("futureRevision");
  if (requested <= 0) return revision;
  if (requested < compacted) throw new EtcdError("compacted");
  return requested;
}

function isFiltered(request: RangeRequest): boolean {
  const { min_mod_revision, max_mod_revision, min_create_revision, max_create_revision } = request;
  const bounds = [min_mod_revision, max_mod_revision, min_create_revision, max_create_revision];
  return bounds.some((bound) => bound !== 0);
}

function passesFilter({ modRevision, createRevision }: Version, request: RangeRequest): boolean {
  const isWithin = (revision: number, min: number, max: number) =>
    revision >= min && (max === 0 || revision <= max);
  return (
    isWithin(modRevision, request.min_mod_revision, request.max_mod_revision) &&
    isWithin(createRevision, request.min_create_revision, request.max_create_revision)
  );
}

const sortedBy = {
  KEY: (version: Version) => version.key,
  VERSION: (version: Version) => version.version,
  CREATE: (version: Version) => version.createRevision,
  MOD: (version: Version) => version.modRevision,
  /** Used only while all values are in memory. */
  VALUE: (version: Version) => version.value ?? "",
} as const;

/** @returns null when ascending key order is requested, which needs no sorting */
function createComparator(request: RangeRequest): Order | null {
  const { sort_order, sort_target } = request;
  if (sort_target === "KEY" && sort_order !== "DESCEND") return null;
  const getSortField = sortedBy[sort_target];
  const sign = sortSign(request);
  return (a: Version, b: Version): number => {
    const [first, second] = [getSortField(a), getSortField(b)];
    if (first === second) return 0;
    return first < second ? -sign : sign;
  };
}

function sortSign({ sort_order }: RangeRequest): number {
  return sort_order === "DESCEND" ? -1 : 1;
}
