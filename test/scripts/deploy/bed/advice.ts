/** Reads what a run tells the operator about a timelock. */
import { expect } from "vitest";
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

/** @returns the arguments of the command that a wait ends with, after those that the bed gives; null if it prints none */
export function readNextArguments({ text }: RunResult): readonly string[] | null {
  const [, rest] = /\n {2}npx dstack-cluster deploy .* --wait\b(.*)\n$/.exec(text) ?? [];
  return rest?.replaceAll("'", "").split(" ").filter(Boolean) ?? null;
}

/** 0.5.0 called a wait an error. */
export function readErrors({ stderr }: RunResult): readonly string[] {
  return stderr
    .split("\n")
    .filter((line) => line.startsWith("error: ") && !line.includes("wait for its timelock"));
}

export function readDeviceOptions(text = ""): readonly string[] {
  return (text.match(/--device 0x\w+/g) ?? expect.fail(text)).flatMap((option) =>
    option.split(" "),
  );
}
