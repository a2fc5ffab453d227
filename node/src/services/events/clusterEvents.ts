/**
 * The main events of jobs and workers. They happen in the cluster, not on a chain, but are listed like contract events
 * under the source `cluster`. Only the most recent events are stored here. The histories of jobs and workers have all
 * of them.
 */
import { type TimerContext, table, value, z } from "../../framework/service.ts";
import { newestFirst } from "./tables.ts";

export const clusterSource = "cluster";
const storedEventsMax = 10_000;

export const clusterEventName = z.enum([
  "WorkerRegistered",
  "WorkerVerified",
  "JobCreated",
  "JobAssigned",
  "JobCompleted",
  "ReputationUpdated",
]);

const clusterEvent = z.object({
  /** Counts from 1. */
  nth: z.int(),
  name: clusterEventName,
  args: z.record(z.string(), z.union([z.string(), z.number(), z.null()])),
  atMs: z.number(),
});
type ClusterEvent = z.output<typeof clusterEvent>;

/** For services that record or list such events: add these to their own tables. */
export const clusterEventTables = {
  clusterEvents: table(clusterEvent, { key: "dstack-cluster/events/cluster" }),
  clusterEventCount: value(z.int(), { key: "dstack-cluster/events/clusterCount" }),
};
export type ClusterEventContext = Pick<
  TimerContext<typeof clusterEventTables, unknown>,
  keyof typeof clusterEventTables | "now"
>;

export function recordClusterEvent(
  context: ClusterEventContext,
  name: ClusterEvent["name"],
  args: ClusterEvent["args"],
): void {
  const nth = (context.clusterEventCount.get() ?? 0) + 1;
  context.clusterEventCount.set(nth);
  context.clusterEvents.set(newestFirst(clusterSource, nth), {
    nth,
    name,
    args,
    atMs: context.now,
  });
  if (nth > storedEventsMax)
    context.clusterEvents.delete(newestFirst(clusterSource, nth - storedEventsMax));
}
