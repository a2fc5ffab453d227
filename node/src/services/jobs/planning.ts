/** Schedules the next planning round for all jobs: soon after any change, in whatever service, that affects who does what. */
import { type Timer, type TimerContext, value, z } from "../../framework/service.ts";

export const planningTimer: Timer<number> = { service: "jobs", timer: "look", schema: z.number() };
export const nextPlanning = value(z.number(), {
  key: "dstack-cluster/jobs/next-look",
  guarded: true,
});

/** Shortest interval between planning rounds. */
const intervalMsMin = 1_000;

type PlanningContext = Pick<
  TimerContext<{ nextLook: typeof nextPlanning }, unknown>,
  "nextLook" | "now" | "at"
>;

export function schedulePlanning(c: PlanningContext, ms = intervalMsMin): void {
  const next = c.nextLook.get();
  const dueMs = c.now + Math.max(ms, intervalMsMin);
  if (next !== undefined && next <= dueMs) return;
  c.nextLook.set(dueMs);
  c.at(dueMs, planningTimer, dueMs);
}
