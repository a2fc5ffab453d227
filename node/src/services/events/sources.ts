/** Starts and stops following contracts, and deletes their data. */
import { service, type TimerContext, z } from "../../framework/service.ts";
import { type Source, tables } from "./quorum.ts";
import { newestFirst } from "./tables.ts";

/** How long reverted events stay visible. */
const revertedRetentionMs = 86_400_000;
/** The maximum number of rows that one log entry deletes. */
const deletedMax = 1_000;

export const base = service("events", tables);

const deleteSourceInput = z.object({ source: z.string(), again: z.boolean().default(false) });

const deleteSourceTimer = base.timer("drop", deleteSourceInput, (context) => {
  const { source, again } = context.input;
  // This timer is from a backup, and the restore has given the name to another contract.
  if (context.chainCursors.has(source)) return;
  if (!deleteSourceRows(context, source))
    return void context.at(context.now, deleteSourceTimer, context.input);
  const followed = context.sources.get(source);
  if (again && followed !== undefined) startFollowing(context, source, followed);
  else context.sources.delete(source);
});

const deleteRevertedTimer = base.timer(
  "forget",
  z.object({ source: z.string(), reverted: z.array(z.int()) }),
  (context) => {
    const { source, reverted } = context.input;
    const sourceHandlers = [...context.chainHandlers.entries()].filter(([id]) =>
      id.endsWith(`/${source}`),
    );
    const undo = new Set(sourceHandlers.flatMap(([, handlerState]) => handlerState.undo));
    const stillNeeded = reverted.filter((nth) => undo.has(nth));
    for (const nth of reverted) {
      const id = newestFirst(source, nth);
      if (!undo.has(nth) && context.chainEvents.get(id)?.state === "reverted")
        context.chainEvents.delete(id);
    }
    scheduleDeletion(context, source, stillNeeded);
  },
);

type WriteContext = Pick<
  TimerContext<typeof tables, unknown>,
  "sources" | "chainCursors" | "chainHandlers" | "at" | "now" | "index"
>;

export function startFollowing(context: WriteContext, name: string, followed: Source): void {
  context.sources.set(name, followed);
  const startPosition = { block: followed.startBlock - 1, hash: "", timestamp: 0 };
  context.chainCursors.set(name, { ...startPosition, version: context.index, total: 0 });
}

/**
 * @param again whether to follow the source again from its first block. Otherwise its name becomes available once its
 * rows are deleted
 */
export function stopFollowing(context: WriteContext, source: string, { again = false } = {}): void {
  deletePositions(context, source);
  context.at(context.now, deleteSourceTimer, { source, again });
}

/** Deletes how far the source was read and handled. */
export function deletePositions(context: WriteContext, source: string): void {
  context.chainCursors.delete(source);
  for (const [id] of context.chainHandlers.entries()) {
    if (id.endsWith(`/${source}`)) context.chainHandlers.delete(id);
  }
}

/** Deletes as many of a source's rows as one log entry may. @returns whether none is left */
export function deleteSourceRows(
  context: Omit<TimerContext<typeof tables, unknown>, "input">,
  source: string,
): boolean {
  let count = 0;
  for (const rows of [context.chainEvents, context.marks, context.told, context.alarms]) {
    for (const [id] of rows.entries(`${source}/`)) {
      if (count === deletedMax) return false;
      rows.delete(id);
      count += 1;
    }
  }
  return true;
}

/** @param reverted events by their `nth` */
export function scheduleDeletion(
  context: WriteContext,
  source: string,
  reverted: readonly number[],
): void {
  if (reverted.length > 0)
    context.at(context.now + revertedRetentionMs, deleteRevertedTimer, {
      source,
      reverted: [...reverted],
    });
}
