/** Limits the bytes of commands in progress. A limit on their number alone would allow gigabytes. */
import { findUsableBytes, sizeBudget } from "../../lib/memoryLimit.ts";
import { overloaded } from "./calls.ts";

/** At its full size, there is room for 64 of the largest commands. */
const budgetBytes = sizeBudget(98);

export type CommandBudget = {
  /** @throws CallError overloaded if the budget is used up; in that case no bytes are reserved */
  reserve(bytes: number): void;
  release(bytes: number): void;
};

export function createCommandBudget(): CommandBudget {
  let usedBytes = 0;
  return {
    reserve(bytes) {
      if (usedBytes + bytes > findUsableBytes(budgetBytes, bytes)) {
        throw overloaded(`${budgetBytes / 2 ** 20} MiB of writes are already in progress`);
      }
      usedBytes += bytes;
    },
    release(bytes) {
      usedBytes -= bytes;
    },
  };
}
