/** The memory that this process may use, and the budgets for clients' requests and responses that follow from it. */
import { totalmem } from "node:os";

/** The limit of the process's cgroup, or the machine's memory if that is less. */
export const memoryLimitBytes = Math.min(process.constrainedMemory() || totalmem(), totalmem());

/** With this much memory, the budgets have their full size. Larger budgets would only lengthen the queues. */
const fullSizeFromBytes = 2 * 2 ** 30;
/** The largest request or uploaded file still fits into this share of its budget. */
const shareMin = 1 / 4;

/** @returns the budget on this machine, in bytes */
export function sizeBudget(fullMebibytes: number): number {
  const share = Math.min(1, Math.max(shareMin, memoryLimitBytes / fullSizeFromBytes));
  return Math.round(fullMebibytes * share) * 2 ** 20;
}

/**
 * Large requests leave a part of their budget free, so that a burst of them does not get keep-alives and small writes refused.
 * @returns how much of the budget may be in use, including this request
 */
export function findUsableBytes(budgetBytes: number, requestBytes: number): number {
  return requestBytes > smallRequestBytesMax ? budgetBytes - spareBytes : budgetBytes;
}

const smallRequestBytesMax = 32_768;
const spareBytes = 2 * 2 ** 20;
