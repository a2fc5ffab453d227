/** Cancels a job, as long as nobody has submitted a result. */

import { cancel } from "./book.ts";
import type { JobContext } from "./post.ts";
import { fetchJob } from "./show.ts";

const cancellableStatuses = ["open", "assigned", "preparing", "running", "paused"];

/** @returns what happens next */
export async function cancelJob(
  { market, account, book }: Pick<JobContext, "market" | "account" | "book">,
  id: string,
): Promise<string> {
  const { status, chain } = await fetchJob(market, id);
  // The contract would accept the call, but it would have no effect.
  if (!cancellableStatuses.includes(status)) {
    throw new Error(`${id} is ${status}: expected an active job without a result`);
  }
  if (chain === null) {
    await market.signedCall("POST /api/v1/jobs/:id/cancel", {}, { id });
    return `${id} is cancelled.`;
  }
  await cancel(account, book, id);
  return `${id} is being cancelled: "job settle ${id}" refunds it once the cluster has seen the cancellation.`;
}
