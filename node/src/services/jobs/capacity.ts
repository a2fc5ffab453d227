/** How much of the workers' offered capacity is used, day by day. */
import { type TimerContext, table, z } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import type { Worker } from "../market/workers.ts";
import { guardedKey, jobs, lookup } from "./schema.ts";

const hourMs = 3_600_000;

/** Both in cores times milliseconds. */
const use = z.object({ offered: z.number(), used: z.number() });
/** Keyed by day, `2026-01-31`. */
export const capacity = table(use, guardedKey("capacity"));

const tables = { capacity, jobs, lookup };
type CapacityTables = Pick<TimerContext<typeof tables, unknown>, keyof typeof tables | "now">;

/** Counts the time between two heartbeats. Time after the last one does not count. */
export function countUse(
  c: CapacityTables,
  { address, active, free, lastSeenMs, ...rest }: Worker,
): void {
  if (!active || !free) return;
  const { cpu } = rest.capabilities;
  const held = [...c.lookup.entries(`held/${address}/`)].map(([, id]) => c.jobs.get(id));
  const atWork = held.filter((job) => job?.status === "preparing" || job?.status === "running");
  const taken = atWork.reduce((sum, job) => sum + (job?.requirements?.cpu ?? 0), 0);
  const day = new Date(c.now).toISOString().slice(0, 10);
  const before = c.capacity.get(day) ?? { offered: 0, used: 0 };
  const ms = c.now - Math.max(lastSeenMs, rest.countedMs ?? 0);
  c.capacity.set(day, {
    offered: before.offered + cpu * ms,
    // The worker may have registered again, with less capacity than it is using.
    used: before.used + Math.min(cpu, taken) * ms,
  });
}

/** For the last 30 days with any capacity. @returns `usedShare` is null if there was none */
export function readCapacityUsage(c: { readonly capacity: Rows<z.output<typeof use>> }) {
  const days = [...c.capacity.entries()].slice(-30);
  const sum = (resource: keyof z.output<typeof use>) =>
    days.reduce((total, [, day]) => total + day[resource], 0);
  const inHours = ({ offered, used }: z.output<typeof use>) => ({
    coreHoursOffered: offered / hourMs,
    coreHoursUsed: used / hourMs,
  });
  return {
    usedShare: sum("offered") === 0 ? null : sum("used") / sum("offered"),
    byDay: Object.fromEntries(days.map(([day, used]) => [day, inHours(used)])),
  };
}
