/** How much of the workers' offered capacity is used, day by day. */
import { type TimerContext, table, z } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import type { Worker } from "../market/workers.ts";
import { jobs, jobsKey, lookup } from "./schema.ts";

const hourMs = 3_600_000;

/** Both in cores times milliseconds. */
const usageSchema = z.object({ offered: z.number(), used: z.number() });
/** Keyed by day, `2026-01-31`. */
export const capacity = table(usageSchema, jobsKey("capacity"));

const tables = { capacity, jobs, lookup };
type CapacityTables = Pick<TimerContext<typeof tables, unknown>, keyof typeof tables | "now">;

/**
 * Adds the capacity that a worker offered and used since its previous heartbeat. The time after its final heartbeat is
 * never counted.
 */
export function recordCapacityUsage(
  context: CapacityTables,
  { address, active, free, lastSeenMs, ...rest }: Worker,
): void {
  if (!active || !free) return;
  const { cpu } = rest.capabilities;
  const assignedJobs = [...context.lookup.entries(`held/${address}/`)].map(([, id]) =>
    context.jobs.get(id),
  );
  const activeJobs = assignedJobs.filter(
    (job) => job?.status === "preparing" || job?.status === "running",
  );
  const usedCpu = activeJobs.reduce((sum, job) => sum + (job?.requirements?.cpu ?? 0), 0);
  const day = new Date(context.now).toISOString().slice(0, 10);
  const previousUsage = context.capacity.get(day) ?? { offered: 0, used: 0 };
  const elapsedMs = context.now - Math.max(lastSeenMs, rest.countedMs ?? 0);
  context.capacity.set(day, {
    offered: previousUsage.offered + cpu * elapsedMs,
    // The worker may have registered again, with less capacity than it is using.
    used: previousUsage.used + Math.min(cpu, usedCpu) * elapsedMs,
  });
}

/**
 * Returns the usage for the last 30 days on which any capacity was offered.
 * @returns `usedShare` is null if no capacity was offered
 */
export function readCapacityUsage(context: {
  readonly capacity: Rows<z.output<typeof usageSchema>>;
}) {
  const days = [...context.capacity.entries()].slice(-30);
  const sum = (resource: keyof z.output<typeof usageSchema>) =>
    days.reduce((total, [, day]) => total + day[resource], 0);
  const inHours = ({ offered, used }: z.output<typeof usageSchema>) => ({
    coreHoursOffered: offered / hourMs,
    coreHoursUsed: used / hourMs,
  });
  return {
    usedShare: sum("offered") === 0 ? null : sum("used") / sum("offered"),
    byDay: Object.fromEntries(days.map(([day, used]) => [day, inHours(used)])),
  };
}
