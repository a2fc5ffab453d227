/** Responses in the form that clients of earlier systems expect. */
import { z } from "zod";
import { overview } from "./totals.ts";

const percentage = z.number().nullable().describe("in percent; null while there is no data");

export const schedulerStatsSchema = overview.extend({
  queueLength: z.int(),
  slaCompliance: z.record(z.string(), percentage),
  resourceUtilization: z.object({ cpu: percentage }),
  optimizationScore: z.number().nullable().describe("null: plans are not stored, so none is rated"),
});

export function schedulerStats(
  stats: z.output<typeof overview>,
): z.output<typeof schedulerStatsSchema> {
  const { promises, capacity } = stats;
  const compliance = Object.entries(promises).map(([tier, { kept, broken }]) => {
    return [tier, percent(kept, kept + broken)] as const;
  });
  return {
    ...stats,
    queueLength: stats.queue.length,
    slaCompliance: Object.fromEntries(compliance),
    resourceUtilization: { cpu: capacity.usedShare === null ? null : 100 * capacity.usedShare },
    optimizationScore: null,
  };
}

function percent(part: number, total: number): number | null {
  return total === 0 ? null : (100 * part) / total;
}
