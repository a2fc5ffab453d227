/**
 * Reads a watched table and its changes. Events are identified by the store's revisions, so they are the same at every
 * member.
 */

import type { Bytes } from "../store/bytes.ts";
import { findErasure } from "../store/erasures.ts";
import type { Version } from "../store/version.ts";
import type { AnyService, Call } from "./anyService.ts";
import { versionsAfter } from "./changes.ts";
import { executeQuery, type LocalStore, type QueryRequest, type QueryResponse } from "./query.ts";
import { parseRowId, readRow } from "./tables.ts";
import type { WatchedTable } from "./watchedTable.ts";

export type TableEvent =
  | { readonly kind: "state"; readonly revision: number; readonly rows: object }
  /** All changes of one log entry. `row` is null if it was deleted. */
  | {
      readonly kind: "change";
      readonly revision: number;
      readonly changes: readonly { readonly id: string; readonly row: unknown }[];
    };

/** `upTo`: the events are complete up to this revision. */
export type WatchBatch = { readonly events: readonly TableEvent[]; readonly upTo: number };

/** How many changes of the store one batch reads, including changes to other services' keys. */
const changesPerBatch = 5_000;

/**
 * @param since the last revision that the client saw; if it is null or compacted here, the whole table comes first
 * @returns a refusal's problem document if the call refuses
 * @throws EtcdError permissionDenied, userEmpty
 */
export function watchTable(
  definition: AnyService,
  call: Call,
  request: QueryRequest,
  local: LocalStore,
  since: number | null,
): WatchBatch | QueryResponse {
  const response = executeQuery(definition, call, request, local);
  if (response.status !== 200) return response;
  const { at } = local;
  const { keyPrefix, field, rows } = response.value as WatchedTable;
  const compacted = Math.max(at.compacted, findErasure(local.store, at, keyPrefix).watchFrom);
  if (since === null || since + 1 < compacted || since > at.data) {
    const state = { kind: "state", revision: at.data, rows: Object.fromEntries(rows) };
    return { events: [state as TableEvent], upTo: at.data };
  }
  const events = new Map<number, { id: string; row: unknown }[]>();
  const { versions, upTo } = versionsAfter(local, since, changesPerBatch);
  for (const version of versions) {
    const { modRevision, key, value } = version;
    const id = findRowId(keyPrefix, version);
    if (id === null) continue;
    const row = value === null ? null : tryReadRow(field, key, value);
    // The service did not write this value, and its schema rejects it. Send the whole current table instead.
    if (row === undefined) return watchTable(definition, call, request, local, null);
    events.getOrInsert(modRevision, []).push({ id, row });
  }
  return { events: toChangeEvents(events), upTo };
}

function tryReadRow(...args: Parameters<typeof readRow>): unknown {
  try {
    return readRow(...args);
  } catch {
    return undefined;
  }
}

function findRowId(keyPrefix: Bytes, { key }: Version): string | null {
  return key.startsWith(keyPrefix) ? parseRowId(keyPrefix, key) : null;
}

function toChangeEvents(events: ReadonlyMap<number, { id: string; row: unknown }[]>): TableEvent[] {
  return [...events].map(([revision, changes]) => ({ kind: "change", revision, changes }));
}
