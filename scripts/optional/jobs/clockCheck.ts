/** Checks this machine's clock before a job's times are computed from it. The contract cannot change them later. */
import { z } from "zod";
import { readJson } from "../../lib/readJson.ts";
import type { Market } from "./worker/market.ts";

/** Small against the shortest time until a job's deadline, which is an hour. */
const differenceMsMax = 600_000;
const timeoutMs = 10_000;
const healthSchema = z.object({
  clock: z.object({ time: z.iso.datetime(), confirmed: z.literal(true) }),
});

/**
 * Passes if no member reports a confirmed cluster time.
 * @throws Error if the clock is far from the cluster time
 */
export async function requireRightClock(market: Pick<Market, "raw">): Promise<void> {
  const text = await market
    .raw("GET", "/health?verbose", { signal: AbortSignal.timeout(timeoutMs) })
    .then((bytes) => Buffer.from(bytes).toString())
    .catch(() => "");
  const health = readJson(text, healthSchema);
  if (!health.ok) return;
  const [now, { time }] = [new Date(), health.value.clock];
  if (Math.abs(now.getTime() - Date.parse(time)) <= differenceMsMax) return;
  throw new Error(
    `this machine's clock shows ${now.toISOString()}, but the cluster time is ${time}; correct the clock, because a job's deadline cannot be changed once it is funded`,
  );
}
