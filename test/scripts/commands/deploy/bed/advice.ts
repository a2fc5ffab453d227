/** Reads what a run tells the operator about a timelock. */
import type { RunResult } from "./process.ts";

/** @returns null unless the run asks the multisig to send a call */
export function readMultisigCall({ text }: RunResult) {
  const [, to, data] =
    /sent by the timelock's multisig:\n.*\n +to +(\w+)\n +data +0x(\w+)/.exec(text) ?? [];
  return to === undefined ? null : ({ to, data: `0x${data}` } as const);
}

export function isWaitingForTimelock({ text }: RunResult): boolean {
  return text.includes("delays this operation");
}
