/** Workers of earlier systems know no leases, so the adapter renews them. */
import { RefusedError } from "../../../node/client/errors.ts";
import { reasonOf } from "../../lib/failure.ts";
import type { Market } from "../worker/market.ts";

export type Leases = ReturnType<typeof keepLeases>;

const beatMs = 10_000;

export function keepLeases(
  market: Pick<Market, "speak">,
  say: (sentence: string) => void,
  ending: AbortSignal,
) {
  const timers = new Map<string, NodeJS.Timeout>();
  let shownMs = -Infinity;
  ending.addEventListener("abort", () => timers.forEach(clearTimeout));

  /** A failure is left to the client's own calls, which meet it too. */
  async function showPresence(): Promise<void> {
    if (Date.now() < shownMs + beatMs) return;
    shownMs = Date.now();
    await market.speak("POST /api/v1/workers/heartbeat").catch(() => undefined);
  }

  /** Renews the claim until the cluster says that it is over: at the latest at the job's deadline. */
  function renew(id: string, fence: number): void {
    const claim = `${id}/${fence}`;
    if (timers.has(claim) || ending.aborted) return;
    const timer = setTimeout(async () => {
      const isHeld = await beat(id, fence);
      timers.delete(claim);
      if (isHeld) renew(id, fence);
    }, beatMs);
    timers.set(claim, timer);
  }

  async function beat(id: string, fence: number): Promise<boolean> {
    try {
      const route = "POST /api/v1/jobs/:id/heartbeat";
      const { wanted } = await market.speak<{ wanted: string }>(route, { fence }, { id });
      void showPresence();
      return wanted !== "stop";
    } catch (error) {
      if (error instanceof RefusedError) return false;
      say(`${id}: its claim is not renewed yet: ${reasonOf(error)}`);
      return true;
    }
  }

  return { showPresence, renew };
}
