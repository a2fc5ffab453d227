/** The reader of anchored-calls.md, who plays the app's host. */
import { expect } from "vitest";
import { findBlock } from "./blocks.ts";
import type { Reader } from "./reader.ts";

const refusal = "error: this is not the newest file";

/** A timelock must own the contract. */
export async function followSqliteGuide({ open, paste, run }: Reader): Promise<void> {
  const start = (text: string) => open(findBlock("build/anchored-calls", text));
  const sidecar = start("app tickets");
  const [grant] = await sidecar.waitFor(/dstack-cluster workload .*(?=\n)/);
  await run(`npx ${grant}`);
  await sidecar.waitFor(/Press Ctrl-C/);
  const first = start("tickets.ts tickets.db");
  await first.waitFor(/Serving/);

  const old = start("old.db");
  await expect(old.ended).rejects.toThrow(refusal);
  expect(old.output()).toContain("ticket 1\nticket 2\n");
  const oldCommand = findBlock("build/anchored-calls", "old.db").split("\n").at(-1);
  await expect(run(`rm old.db\n${oldCommand}`)).rejects.toThrow(refusal);

  await expect(paste("build/anchored-calls", "chain stop")).rejects.toThrow("exited with 28");
  await first.pressCtrlC();
  const second = start("tickets.ts tickets.db");
  await second.waitFor(/Waiting for/);
  expect(await paste("build/anchored-calls", "chain start")).toMatch(/ticket 4$/);

  const clone = start("clone.db");
  await clone.waitFor(/Serving/);
  const both = start("ticket 5");
  await expect(both.ended).rejects.toThrow("exited with 52");
  expect(both.output().match(/ticket \d+/g)).toEqual(["ticket 5"]);
  await expect(second.ended).rejects.toThrow(refusal);
  await Promise.all([clone.pressCtrlC(), sidecar.pressCtrlC()]);
}
