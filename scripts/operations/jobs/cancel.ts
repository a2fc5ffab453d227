/** Cancels a job, as long as nobody has handed in a result. */

import { cancel } from "./book.ts";
import type { Parts } from "./post.ts";
import { jobOf } from "./show.ts";

const offable = ["open", "assigned", "preparing", "running", "paused"];

/** @returns what happens next */
export async function callOff(
  { market, account, book }: Pick<Parts, "market" | "account" | "book">,
  id: string,
): Promise<string> {
  const { status, chain } = await jobOf(market, id);
  // The contract would accept the call, but nothing would come of it.
  if (!offable.includes(status)) {
    throw new Error(`${id} is ${status}: expected a job without a result, which is not over`);
  }
  if (chain === null) {
    await market.speak("POST /api/v1/jobs/:id/cancel", {}, { id });
    return `${id} is cancelled.`;
  }
  await cancel(account, book, id);
  return `${id} is called off: "job settle ${id}" refunds it once the cluster has heard of that.`;
}
