/**
 * Schedules the next planning round for all jobs. Any service calls this after a change that may affect which worker
 * gets which job.
 */
import { type Timer, type TimerContext, value, z } from "../../framework/service.ts";

export const planningTimer: Timer<number> = { service: "jobs", timer: "look", schema: z.number() };
export const nextPlanning = value(z.number(), {
  key: "dstack-cluster/jobs/next-look",
});

/** Shortest interval between planning rounds. */
const intervalMsMin = 1_000;

type PlanningContext = Pick<
  TimerContext<{ nextLook: typeof nextPlanning }, unknown>,
  "nextLook" | "now" | "at"
>;

export function schedulePlanning(context: PlanningContext, delayMs = intervalMsMin): void {
  const scheduledMs = context.nextLook.get();
  const dueMs = context.now + Math.max(delayMs, intervalMsMin);
  if (scheduledMs !== undefined && scheduledMs <= dueMs) return;
  context.nextLook.set(dueMs);
  context.at(dueMs, planningTimer, dueMs);
}
