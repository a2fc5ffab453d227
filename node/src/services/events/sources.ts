/** Starts and stops following contracts, and deletes their data. */
import { service, type TimerContext, z } from "../../framework/service.ts";
import { type Source, tables } from "./quorum.ts";
import { newestFirst } from "./tables.ts";

/** How long reverted events stay visible. */
const revertedRetentionMs = 86_400_000;
/** Rows deleted in one log entry. */
const deletedMax = 1_000;

export const base = service("events", tables);

const dropped = z.object({ source: z.string(), again: z.boolean().default(false) });

const drop = base.timer("drop", dropped, (c) => {
  const { source, again } = c.input;
  let count = 0;
  for (const rows of [c.chainEvents, c.marks, c.told, c.alarms]) {
    for (const [id] of rows.entries(`${source}/`)) {
      if (count === deletedMax) return void c.at(c.now, drop, c.input);
      rows.delete(id);
      count += 1;
    }
  }
  const followed = c.sources.get(source);
  if (again && followed !== undefined) startFollowing(c, source, followed);
  else c.sources.delete(source);
});

const forget = base.timer(
  "forget",
  z.object({ source: z.string(), reverted: z.array(z.int()) }),
  (c) => {
    const { source, reverted } = c.input;
    const awaited = [...c.chainHandlers.entries()].filter(([id]) => id.endsWith(`/${source}`));
    const undo = new Set(awaited.flatMap(([, handling]) => handling.undo));
    const kept = reverted.filter((nth) => undo.has(nth));
    for (const nth of reverted) {
      const id = newestFirst(source, nth);
      if (!undo.has(nth) && c.chainEvents.get(id)?.state === "reverted") c.chainEvents.delete(id);
    }
    scheduleDeletion(c, source, kept);
  },
);

type WriteContext = Pick<
  TimerContext<typeof tables, unknown>,
  "sources" | "chainCursors" | "chainHandlers" | "at" | "now" | "index"
>;

export function startFollowing(c: WriteContext, name: string, followed: Source): void {
  c.sources.set(name, followed);
  const before = { block: followed.startBlock - 1, hash: "", timestamp: 0 };
  c.chainCursors.set(name, { ...before, version: c.index, total: 0 });
}

/** @param again whether to follow it again from its first block; else its name is free once its rows are deleted */
export function stopFollowing(c: WriteContext, source: string, { again = false } = {}): void {
  c.chainCursors.delete(source);
  for (const [id] of c.chainHandlers.entries()) {
    if (id.endsWith(`/${source}`)) c.chainHandlers.delete(id);
  }
  c.at(c.now, drop, { source, again });
}

/** @param reverted events by their `nth` */
export function scheduleDeletion(
  c: WriteContext,
  source: string,
  reverted: readonly number[],
): void {
  if (reverted.length > 0)
    c.at(c.now + revertedRetentionMs, forget, { source, reverted: [...reverted] });
}
