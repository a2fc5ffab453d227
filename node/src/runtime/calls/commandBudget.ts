/** Limits the bytes of commands in progress. A limit on their number alone would allow gigabytes. */
import { findUsableBytes, sizeBudget } from "../../lib/memoryLimit.ts";
import { overloaded } from "./calls.ts";

export type CommandBudget = {
  /** @throws CallError overloaded if the budget is used up; in that case no bytes are reserved */
  reserve(bytes: number): void;
  release(bytes: number): void;
};

/** By default, and at its full size, there is room for 64 of the largest commands. */
export function createCommandBudget(budgetBytes = sizeBudget(98)): CommandBudget {
  let usedBytes = 0;
  return {
    reserve(bytes) {
      if (usedBytes + bytes > findUsableBytes(budgetBytes, bytes)) {
        throw overloaded("buffers");
      }
      usedBytes += bytes;
    },
    release(bytes) {
      usedBytes -= bytes;
    },
  };
}
