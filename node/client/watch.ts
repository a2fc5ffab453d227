/** Watches a table, and continues with another member when one fails. */
import type { CallOptions, Request } from "./request.ts";
import { type Connection, callWithRetries } from "./retries.ts";

export type Change<Row> = {
  /** The whole current table by ids. It is always the same map, updated before each turn. */
  readonly rows: ReadonlyMap<string, Row>;
  /** The changes since the last turn; at first, every row. `row` is `null` if it was deleted. */
  readonly changes: readonly Changed<Row>[];
  /** The store's revision. */
  readonly revision: number;
};
type Changed<Row> = { readonly id: string; readonly row: Row | null };

/** Members send something at least every 10 s, even if it is only a comment. */
const idleTimeoutMs = 25_000;
/** Pause before a member that ended a stream is asked for the next one. */
const reconnectDelayMs = 1_000;

/**
 * Continues until the caller stops iterating, or the signal aborts.
 *
 * @throws RefusedError; UnansweredError when no member takes over within `timeoutMs`; or the signal's reason
 */
export async function* watch<Row>(
  connection: Connection,
  { headers, ...request }: Request,
  options: CallOptions,
): AsyncGenerator<Change<Row>, void, undefined> {
  const rows = new Map<string, Row>();
  let resumeHeaders: Readonly<Record<string, string>> = {};
  for (let isFirst = true; ; ) {
    const init = {
      ...request,
      headers: { ...headers, accept: "text/event-stream", ...resumeHeaders },
    };
    const { body, member } = await callWithRetries(connection, init, options, openStream);
    for await (const event of readEvents(body)) {
      const changes = computeChanges(event, rows);
      for (const { id, row } of changes) {
        if (row === null) rows.delete(id);
        else rows.set(id, row);
      }
      resumeHeaders = { "last-event-id": event.id };
      if (isFirst || changes.length > 0) yield { rows, changes, revision: Number(event.id) };
      isFirst = false;
    }
    options.signal?.throwIfAborted();
    connection.members.failed(member, reconnectDelayMs);
  }
}

function openStream({ body, headers }: Response, member: string) {
  const type = headers.get("content-type") ?? "none";
  if (body !== null && type.startsWith("text/event-stream")) return { body, member };
  throw new Error(`${member}: expected a stream of events, got the content type ${type}`);
}

/** After a long absence the whole table is sent again. Returns only what has changed. */
function computeChanges<Row>({ event, data }: Event, rows: ReadonlyMap<string, Row>) {
  if (event !== "state") return (JSON.parse(data) as { changes: Changed<Row>[] }).changes;
  const now = new Map(Object.entries((JSON.parse(data) as { rows: Record<string, Row> }).rows));
  const deleted = [...rows.keys()].filter((id) => !now.has(id)).map((id) => ({ id, row: null }));
  const isNew = ([id, row]: [string, Row]) => JSON.stringify(row) !== JSON.stringify(rows.get(id));
  const updated = [...now].filter(isNew).map(([id, row]) => ({ id, row }));
  return [...deleted, ...updated] as readonly Changed<Row>[];
}

type Event = { readonly event: string; readonly id: string; readonly data: string };

/**
 * Reads server-sent events in the form that members use. (WHATWG's HTML, section 9.2.6, allows more.)
 * Ends when the stream ends for any reason, or when nothing has arrived for `idleTimeoutMs`.
 */
async function* readEvents(
  stream: ReadableStream<Uint8Array>,
): AsyncGenerator<Event, void, undefined> {
  const reader = stream.getReader();
  const decoder = new TextDecoder();
  const end = (): Promise<void> => reader.cancel().catch(() => undefined);
  let pieces: string[] = [];
  let last = "";
  try {
    for (;;) {
      const silence = setTimeout(end, idleTimeoutMs);
      const piece = await reader.read().catch(() => null);
      clearTimeout(silence);
      // An event without an empty line after it was cut off.
      if (piece === null || piece.done) return;
      const text = decoder.decode(piece.value, { stream: true });
      pieces.push(text);
      const hasCompleteEvent = (last + text).includes("\n\n");
      last = text.at(-1) ?? last;
      // A large table arrives in thousands of pieces, so join them only once.
      if (!hasCompleteEvent) continue;
      const blocks = pieces.join("").split("\n\n");
      pieces = [blocks.pop() ?? ""];
      yield* blocks.map(parseEvent).filter(({ data }) => data !== "");
    }
  } finally {
    await end();
  }
}

function parseEvent(block: string): Event {
  const fields = block.split("\n").map((line) => /^(event|id|data): (.*)$/s.exec(line) ?? []);
  const field = (name: string): string => fields.find((one) => one[1] === name)?.[2] ?? "";
  return { event: field("event"), id: field("id"), data: field("data") };
}
