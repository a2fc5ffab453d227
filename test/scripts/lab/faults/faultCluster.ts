/** A cluster that `npm start` runs, and `dstack-cluster fault` against it. */
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { temporaryFolder } from "../../../support/folders.ts";
import { callScript, runScript, startArgs } from "../../local/start/command.ts";

export type FaultResult = {
  /** The last observed state of each node, as its line shows it. */
  readonly after: readonly string[];
  readonly output: string;
};

/** Starts a cluster. It is stopped when the test ends. */
export async function startFaultCluster(basePort: number, ...more: readonly string[]) {
  const location = { dataDir: join(temporaryFolder(), "data"), basePort };
  const at = ["--data-dir", location.dataDir];
  onTestFinished(async () => {
    await callScript("stop", at);
  });
  const { code, output } = await runScript("start", startArgs(location, "--detach", ...more));
  expect(output).toContain("serving    all 3");
  expect(code).toBe(0);
  const fault = async (...words: readonly string[]): Promise<FaultResult> => {
    const result = await callScript("fault", [...at, "--timeout", "120", ...words]);
    expect(result.output).toMatch(/settled [\d.]+ s after the command\n$/);
    expect(result.code).toBe(0);
    return { after: parseNodeRows(result.output), output: result.output };
  };
  const refused = async (...words: readonly string[]) => {
    const { code: refusal, output: reason } = await callScript("fault", [...at, ...words]);
    expect(refusal).toBe(1);
    return reason;
  };
  return { place: location, fault, refused };
}

/** The state of each node after the fault. The table of an election shows no other state. */
export function parseNodeRows(output: string): readonly string[] {
  const rows = output.matchAll(/^ +(?:after|node\d+) +((?:running|paused|down) .*)$/gm);
  return [...rows].map(([, row = ""]) => `after ${row.replace(/ +/g, " ").trim()}`);
}

/** The number of the leader that was seen; 0 if there was none. */
export function findLeader({ after }: Pick<FaultResult, "after">): number {
  return after.findIndex((row) => row.startsWith("after running leader")) + 1;
}
