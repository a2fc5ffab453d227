/** Encodes rows as server-sent events. A member's streams share the bytes, so a row is encoded once for all of them. */

import { readRow } from "../../framework/storedRows.ts";
import { parseRowId } from "../../framework/tables.ts";
import { measureRow } from "../../framework/watch.ts";
import type { Selection } from "../../framework/watchedTable.ts";
import { sizeBudget } from "../../lib/memoryLimit.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { Steps } from "../../store/steps.ts";
import type { Version } from "../../store/version.ts";

type Table = Pick<Selection, "keyPrefix" | "field">;

/** The bytes are null if the schema rejects a changed row. */
type Encoded = Promise<Uint8Array | null>;
export type EventCache = (
  name: string,
  rows: readonly Version[],
  encode: () => Steps<string | null>,
) => Encoded;

const cachedBytesMax = sizeBudget(32);
/** What an entry costs besides its rows. */
const entryBytes = 512;
/** Rows that a service has erased must not stay in memory. */
const keptMs = 30_000;
const rowsPerStep = 200;

/** The same `name` and `rows` must always give the same text. */
export function createEventCache(): EventCache {
  const entries = new Map<string, Encoded>();
  let bytes = 0;
  let timer: NodeJS.Timeout | undefined;

  function clear(): void {
    clearTimeout(timer);
    timer = undefined;
    entries.clear();
    bytes = 0;
  }

  async function run(key: string, steps: Steps<string | null>): Encoded {
    try {
      const text = await Promise.try(() => clientWork.runSteps(steps));
      return text === null ? null : new TextEncoder().encode(text);
    } catch (error) {
      entries.delete(key);
      throw error;
    }
  }

  return (name, rows, encode) => {
    // If a row between these two keys is written or deleted, the newest revision or the number of rows changes.
    const revision = rows.reduce((newest, { modRevision }) => Math.max(newest, modRevision), 0);
    const key = JSON.stringify([name, rows[0]?.key, rows.at(-1)?.key, rows.length, revision]);
    return entries.getOrInsertComputed(key, () => {
      if (bytes > cachedBytesMax) clear();
      timer ??= setTimeout(clear, keptMs).unref();
      bytes += rows.reduce((sum, row) => sum + measureRow(row), entryBytes + key.length);
      return run(key, encode());
    });
  };
}

/** The event for all changes of one log entry. @returns null if the service did not write a row, and its schema rejects it */
export function* encodeChange(
  { keyPrefix, field }: Table,
  revision: number,
  versions: readonly Version[],
): Steps<string | null> {
  const changes: string[] = [];
  for (const { key, value } of versions) {
    const id = parseRowId(keyPrefix, key);
    if (id === null) continue;
    const row = value === null ? null : tryReadRow(field, key, value);
    if (row === undefined) return null;
    if (changes.push(JSON.stringify({ id, row })) % rowsPerStep === 0) yield;
  }
  if (changes.length === 0) return "";
  return `event: change\nid: ${revision}\ndata: {"changes":[${changes.join(",")}]}\n\n`;
}

function tryReadRow(...args: Parameters<typeof readRow>): unknown {
  try {
    return readRow(...args);
  } catch {
    return undefined;
  }
}

/** A part of the event `state`: members of the object `rows`. @throws Error if the schema rejects a row */
export function* encodeRows({ keyPrefix, field }: Table, rows: readonly Version[]): Steps<string> {
  const members: string[] = [];
  for (const { key, value } of rows) {
    const id = JSON.stringify(parseRowId(keyPrefix, key) ?? key);
    const row = JSON.stringify(value === null ? null : readRow(field, key, value));
    if (members.push(`${id}:${row}`) % rowsPerStep === 0) yield;
  }
  return members.join(",");
}

const pieceStepBytes = 4_096;

/** @param revision null unless this is the event's first piece */
export function toStatePiece(
  revision: number | null,
  rows: Uint8Array,
  isLast: boolean,
): Uint8Array {
  const head = revision === null ? "," : `event: state\nid: ${revision}\ndata: {"rows":{`;
  // A sealed stream can pad only whole lines, so the pieces before the last hide their rows' lengths by blanks.
  const tail = isLast ? "}}\n\n" : " ".repeat(-(head.length + rows.length) & (pieceStepBytes - 1));
  return Buffer.concat([Buffer.from(head), rows, Buffer.from(tail)]);
}
