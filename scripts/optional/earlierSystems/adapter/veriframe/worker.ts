/**
 * What VeriFrame's worker needs beyond its calls. It never registers, never names itself when it polls, and never
 * reports a failure: it runs one job at a time, and simply polls again.
 */
import { RefusedError } from "../../../../../node/client/errors.ts";
import { describeError } from "../../../../lib/failure.ts";
import type { Job } from "../posts.ts";
import { type Adapter, registerWorker } from "../writes.ts";

/** Keeps an existing registration, which may describe the worker's hardware. */
export async function findOrRegisterWorker(adapter: Adapter): Promise<object> {
  const { market } = adapter.jobContext;
  const params = { address: market.address };
  try {
    return await market.call<object>("GET /api/v1/workers/:address", { params });
  } catch (error) {
    if (!(error instanceof RefusedError) || error.status !== 404) throw error;
    return await registerWorker(adapter, {}, {});
  }
}

/** The claims of a worker that has signed in. */
export function createClaims({ jobContext: { market }, log }: Adapter) {
  /** The fencing token of each job. */
  const fences = new Map<string, number>();
  return {
    /** @param job as it is after one of the worker's calls */
    update({ id, status, fence }: Job): void {
      if (status === "running" && fence !== null) fences.set(id, fence);
      else fences.delete(id);
    },
    /** Called when the worker polls. Otherwise a job that it gave up would block it until the job's deadline. */
    async failAll(): Promise<void> {
      const error = "its worker polled for another job without submitting a result";
      for (const [id, fence] of fences) {
        try {
          await market.signedCall("POST /api/v1/jobs/:id/fail", { fence, error }, { id });
          log(`${id}: ${error}`);
          fences.delete(id);
        } catch (cause) {
          if (cause instanceof RefusedError) fences.delete(id);
          else log(`${id}: could not report its failure: ${describeError(cause)}`);
        }
      }
    },
  };
}
