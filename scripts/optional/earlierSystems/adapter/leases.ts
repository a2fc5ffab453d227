/** VeriFrame and Fog Compute workers do not know about leases, so the adapter renews them. */
import { RefusedError } from "../../../../node/client/errors.ts";
import { describeError } from "../../../lib/failure.ts";
import type { Market } from "../../jobs/worker/market.ts";

export type Leases = ReturnType<typeof createLeaseRenewer>;

const heartbeatMs = 10_000;

export function createLeaseRenewer(
  market: Pick<Market, "signedCall">,
  log: (message: string) => void,
  stopSignal: AbortSignal,
) {
  const timers = new Map<string, NodeJS.Timeout>();
  let lastHeartbeatMs = -Infinity;
  stopSignal.addEventListener("abort", () => timers.forEach(clearTimeout));

  /** Failures are ignored here: the client's own calls will report them. */
  async function sendWorkerHeartbeat(): Promise<void> {
    if (performance.now() < lastHeartbeatMs + heartbeatMs) return;
    lastHeartbeatMs = performance.now();
    await market.signedCall("POST /api/v1/workers/heartbeat").catch(() => undefined);
  }

  /**
   * Renews the claim until the cluster reports that it has ended, which happens at the job's deadline at the latest.
   */
  function renew(id: string, fence: number): void {
    const claim = `${id}/${fence}`;
    if (timers.has(claim) || stopSignal.aborted) return;
    const timer = setTimeout(async () => {
      const isStillClaimed = await sendJobHeartbeat(id, fence);
      timers.delete(claim);
      if (isStillClaimed) renew(id, fence);
    }, heartbeatMs);
    timers.set(claim, timer);
  }

  async function sendJobHeartbeat(id: string, fence: number): Promise<boolean> {
    try {
      const route = "POST /api/v1/jobs/:id/heartbeat";
      const { wanted } = await market.signedCall<{ wanted: string }>(route, { fence }, { id });
      void sendWorkerHeartbeat();
      return wanted !== "stop";
    } catch (error) {
      if (error instanceof RefusedError) return false;
      log(`${id}: could not renew the claim: ${describeError(error)}`);
      return true;
    }
  }

  return { sendWorkerHeartbeat, renew };
}
