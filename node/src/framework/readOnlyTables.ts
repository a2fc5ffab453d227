/** A service's tables for code that only reads them. */
import type { ReplacedKeys } from "../stateMachine/backup/progress.ts";
import { rangeBytesMax } from "../stateMachine/limits.ts";
import { type Bytes, type Interval, noBytes, singleKey, toBytes } from "../store/bytes.ts";
import { findFirst } from "../store/findFirst.ts";
import { firstRevision, put, resolveVersion, versionAt, visitKeys } from "../store/keyspace.ts";
import { currentMoment, emptyStore, type Moment, type Store } from "../store/store.ts";
import type { Version } from "../store/version.ts";
import type { AnyService } from "./anyService.ts";
import { bindFields } from "./context.ts";
import { refuse } from "./refusal.ts";
import type { WritableCells } from "./tables.ts";

/** The service's tables at the given revision, read-only. */
export function bindReadOnlyTables(
  definition: AnyService,
  store: Store,
  revisions: Moment,
): object {
  return bindFields(definition, createReadOnlyCells(store, revisions));
}

/** The service's tables with only the keys that a restore has saved, read-only. */
export function bindReplacedTables(definition: AnyService, replaced: ReplacedKeys): object {
  const store = emptyStore();
  for (const row of replaced)
    put(store.data, { ...row, lease: noBytes, salt: noBytes }, firstRevision);
  return bindReadOnlyTables(definition, store, currentMoment(store));
}

function rejectWrite(): never {
  throw new Error("a query cannot write: expected a command");
}

/** A query is large if it reads more than this. Each row counts for `rowBytes` more than its value. */
const smallBytesMax = 262_144;
const rowBytes = 100;

/** @param reads gets the keys that are read. @param onLarge called for each row from then on, and may throw */
export function createReadOnlyCells(
  store: Store,
  revisions: Moment,
  reads: Interval[] | null = null,
  onLarge?: () => void,
): WritableCells {
  const { data } = store;
  let bytes = 0;
  let rowCount = 0;
  const countBytes = (value: Bytes | null): Bytes => {
    bytes += value?.length ?? 0;
    rowCount += 1;
    if (bytes + rowCount * rowBytes > smallBytesMax) onLarge?.();
    if (bytes <= rangeBytesMax) return value ?? toBytes("");
    const detail = `a query reads at most ${rangeBytesMax} bytes: expected one that asks for less`;
    return refuse(413, "query.tooLarge", { detail });
  };
  return {
    store,
    revision: revisions.data,
    noteRead: (keys) => reads?.push(keys),
    findFirst(interval, order) {
      reads?.push(interval);
      const resolve = (newest: Version | null) => resolveVersion(newest, revisions.data);
      const found = resolve(
        findFirst([data.newest], interval, order, (each) => resolve(each) !== null),
      );
      return found && { key: found.key, value: countBytes(found.value) };
    },
    get(key) {
      reads?.push(singleKey(key));
      const stored = versionAt(data, key, revisions.data)?.value ?? null;
      return stored === null ? null : countBytes(stored);
    },
    page(interval, limit) {
      reads?.push(interval);
      const page: { key: Bytes; value: Bytes }[] = [];
      visitKeys(data, interval, revisions.data, ({ key, value }) => {
        return page.push({ key, value: countBytes(value) }) < limit;
      });
      return page;
    },
    put: rejectWrite,
    delete: rejectWrite,
  };
}
