/** Watches a table, and continues with another member when one fails. */
import type { CallOptions, Request } from "./request.ts";
import { type Connection, callWithRetries } from "./retries.ts";

export type Change<Row> = {
  /** The whole current table, keyed by row id. It is always the same map, which is updated before each iteration. */
  readonly rows: ReadonlyMap<string, Row>;
  /**
   * The changes since the previous iteration. The first iteration lists every row. `row` is `null` for a deleted row.
   */
  readonly changes: readonly RowChange<Row>[];
  /** The store's revision. */
  readonly revision: number;
};
type RowChange<Row> = { readonly id: string; readonly row: Row | null };

export type WatchOptions = CallOptions & {
  /** Called with `true` once the watch has had no stream for three seconds, and with `false` when that is over. */
  readonly onReconnecting?: (isReconnecting: boolean) => void;
};

/** A move to another member takes less, and is not worth showing. */
const noticeAfterMs = 3_000;
/** Members send something at least every 10 s, even if it is only a comment. */
const idleTimeoutMs = 25_000;
/** How long to wait before reconnecting to a member that ended a stream. */
const reconnectDelayMs = 1_000;

/**
 * Continues until the caller stops iterating, or the signal aborts.
 *
 * @throws RefusedError; UnansweredError when no member takes over within `timeoutMs`; or the signal's reason
 */
export async function* watch<Row>(
  connection: Connection,
  { headers, ...request }: Request,
  options: WatchOptions,
): AsyncGenerator<Change<Row>, void, undefined> {
  const rows = new Map<string, Row>();
  let resumeHeaders: Readonly<Record<string, string>> = {};
  for (let isFirstEvent = true; ;) {
    const init = {
      ...request,
      headers: { ...headers, accept: "text/event-stream", ...resumeHeaders },
    };
    const { body, member } = await connect(connection, init, options);
    for await (const event of readEvents(body)) {
      resumeHeaders = { "last-event-id": event.id };
      // A heartbeat has only an id.
      if (event.data === "") continue;
      const changes = computeChanges(event, rows);
      for (const { id, row } of changes) {
        if (row === null) rows.delete(id);
        else rows.set(id, row);
      }
      if (isFirstEvent || changes.length > 0) yield { rows, changes, revision: Number(event.id) };
      isFirstEvent = false;
    }
    options.signal?.throwIfAborted();
    connection.members.markFailed(member, reconnectDelayMs);
  }
}

async function connect(connection: Connection, request: Request, options: WatchOptions) {
  let isReported = false;
  const timer = setTimeout(() => {
    isReported = true;
    options.onReconnecting?.(true);
  }, noticeAfterMs);
  try {
    return await callWithRetries(connection, request, options, openStream);
  } finally {
    clearTimeout(timer);
    if (isReported) options.onReconnecting?.(false);
  }
}

async function openStream({ body, headers }: Response, member: string) {
  const type = headers.get("content-type") ?? "none";
  // A browser gets a temporary refusal as a stream without events, because `EventSource` gives up after an error.
  const refusedStatus = headers.get("x-refused-status");
  if (body !== null && refusedStatus === null && type.startsWith("text/event-stream"))
    return { body, member };
  await body?.cancel();
  const got = refusedStatus === null ? `content type ${type}` : `status ${refusedStatus}`;
  throw new Error(`${member}: expected a stream of events, got the ${got}`);
}

/**
 * Returns the rows that an event changes. After a long disconnection the member sends the whole table again, so that
 * table is compared with the known rows.
 */
function computeChanges<Row>({ event, data }: Event, rows: ReadonlyMap<string, Row>) {
  if (event !== "state") return (JSON.parse(data) as { changes: RowChange<Row>[] }).changes;
  const currentRows = new Map(
    Object.entries((JSON.parse(data) as { rows: Record<string, Row> }).rows),
  );
  const deleted = [...rows.keys()]
    .filter((id) => !currentRows.has(id))
    .map((id) => ({ id, row: null }));
  const isChanged = ([id, row]: [string, Row]) =>
    JSON.stringify(row) !== JSON.stringify(rows.get(id));
  const updated = [...currentRows].filter(isChanged).map(([id, row]) => ({ id, row }));
  return [...deleted, ...updated] as readonly RowChange<Row>[];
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
  const cancelStream = (): Promise<void> => reader.cancel().catch(() => undefined);
  let chunks: string[] = [];
  let lastCharacter = "";
  try {
    for (;;) {
      const idleTimer = setTimeout(cancelStream, idleTimeoutMs);
      const chunk = await reader.read().catch(() => null);
      clearTimeout(idleTimer);
      // Discard any buffered text: an event that is not followed by an empty line is incomplete.
      if (chunk === null || chunk.done) return;
      const text = decoder.decode(chunk.value, { stream: true });
      chunks.push(text);
      const hasCompleteEvent = (lastCharacter + text).includes("\n\n");
      lastCharacter = text.at(-1) ?? lastCharacter;
      // A large table arrives in thousands of chunks, so join them only once the event is complete.
      if (!hasCompleteEvent) continue;
      const blocks = chunks.join("").split("\n\n");
      chunks = [blocks.pop() ?? ""];
      yield* blocks.map(parseEvent).filter(({ id }) => id !== "");
    }
  } finally {
    await cancelStream();
  }
}

function parseEvent(block: string): Event {
  const fields = block.split("\n").map((line) => /^(event|id|data): (.*)$/s.exec(line) ?? []);
  const field = (name: string): string => fields.find((match) => match[1] === name)?.[2] ?? "";
  return { event: field("event"), id: field("id"), data: field("data") };
}
