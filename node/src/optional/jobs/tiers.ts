/** A job's tier is its service level: the time within which a worker should start it. */
import { z } from "../../framework/service.ts";

const startWithinMs = {
  fast: 60_000,
  standard: 600_000,
  batch: 86_400_000,
};

export const tier = z.enum(["fast", "standard", "batch"]);
export type Tier = z.output<typeof tier>;

/** The time by which a job should start. Among jobs with the same priority, the scheduler places the earliest first. */
export function startByMs(tier: Tier, nowMs: number): number {
  return nowMs + startWithinMs[tier];
}
