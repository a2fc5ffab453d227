/** Polls a condition on another process, up to a timeout. */
import { setTimeout as delay } from "node:timers/promises";

const pollIntervalMs = 25;
/**
 * The pause between polls is at least this fraction of the time waited so far, because polling slows down the other
 * process.
 */
const backoffFraction = 0.01;

/**
 * Polls until the condition is true.
 *
 * @returns whether it became true within `timeoutMs`
 */
export async function pollUntil(
  condition: () => boolean | Promise<boolean>,
  timeoutMs: number,
  intervalMs = pollIntervalMs,
): Promise<boolean> {
  const startedMs = performance.now();
  while (!(await condition())) {
    const elapsedMs = performance.now() - startedMs;
    if (elapsedMs > timeoutMs) return false;
    await delay(Math.max(intervalMs, elapsedMs * backoffFraction));
  }
  return true;
}
