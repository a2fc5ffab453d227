/** The log as clients see it. */

import type { Entry } from "../../consensus/state/entry.ts";
import { preventFreeing } from "../../consensus/state/freeable.ts";
import { entryAt } from "../../consensus/state/log.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { counterKey } from "../../stateMachine/counterKey.ts";
import type { LogPage, LogRecord, MayRead } from "../api/evidence.ts";
import { describePayload } from "./describe.ts";

/** A part of the log: at most `limit` entries from index `from` on. */
export type LogPageRequest = {
  readonly from: number;
  readonly limit: number;
  readonly mayRead: MayRead;
};

export function readLogPage(
  { log, commitIndex }: Replica,
  { from, limit, mayRead }: LogPageRequest,
): LogPage {
  const firstIndex = log.before.index + 1;
  const entries: Entry[] = [];
  for (let index = Math.max(from, firstIndex); index <= commitIndex; index += 1) {
    const entry = entryAt(log, index);
    if (entry === undefined || entries.length >= limit) break;
    preventFreeing(entry.bytes);
    entries.push(entry);
  }
  return { entries: toLogRecords(entries, mayRead), firstIndex, lastIndex: commitIndex };
}

/** Numbers a page as services number the log after a recovery. */
export function shiftLogPage(page: LogPage, shift: number): LogPage {
  if (shift === 0) return page;
  return {
    entries: shiftRecords(page.entries, shift),
    firstIndex: page.firstIndex + shift,
    lastIndex: page.lastIndex + shift,
  };
}

function* shiftRecords(records: Iterable<LogRecord>, shift: number): Generator<LogRecord, void> {
  for (const record of records) yield { ...record, index: record.index + shift };
}

function* toLogRecords(entries: readonly Entry[], mayRead: MayRead): Generator<LogRecord, void> {
  for (const entry of entries) yield toLogRecord(entry, mayRead);
}

function toLogRecord(entry: Entry, mayRead: MayRead): LogRecord {
  const { index, term, timeMs: time, body, hash: entryHash } = entry;
  const content = describeEntryBody(body, mayRead);
  return {
    index,
    term,
    time,
    kind: body.kind,
    content,
    ...findCounterResult(content),
    hash: entryHash,
  };
}

function findCounterResult(content: unknown): Pick<LogRecord, "application" | "result"> {
  const { writes = [] } = (content ?? {}) as {
    readonly writes?: readonly { readonly put?: string; readonly value?: string }[];
  };
  const value = writes.find(({ put }) => put === counterKey)?.value;
  return value === undefined ? {} : { application: "counter", result: Number(value) };
}

/** The public content of an entry as JSON; null for a mark. */
export function describeEntryBody(body: Entry["body"], mayRead: MayRead): unknown {
  switch (body.kind) {
    case "command":
      return describePayload(body.payload, mayRead);
    case "rejoin":
      return { member: body.member, bootKey: body.bootKey };
    case "term-start": {
      const { roster, cold, beginning } = body;
      return { cold, beginning, rosterHash: roster.hash, members: roster.members };
    }
    case "mark":
      return null;
    case "checkpoint": {
      const { beginning, index, logRoot, stateHash } = body.checkpoint;
      return { beginning, index, logRoot, stateHash };
    }
    default:
      return body satisfies never;
  }
}
