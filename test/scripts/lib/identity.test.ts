import { join } from "node:path";
import { expect, test } from "vitest";
import { run } from "../../../scripts/lib/child.ts";
import { identifyProcess, isRunning, signalVerified } from "../../../scripts/lib/identity.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { program } from "./program.ts";

test("an exited process is not running, even before its pid is released", async () => {
  const child = await run(program("", join(temporaryFolder(), "log")));
  await child.exited;
  expect(isRunning(child.identity)).toBe(false);
});

test("a process that reuses a recorded pid is not mistaken for the recorded process, and gets no signal", () => {
  const impostor = { pid: process.pid, bornAt: "another time" };
  expect(isRunning(impostor)).toBe(false);
  // If it sent the signal, this test's process would end here.
  signalVerified(impostor, "SIGKILL");
});

test("a running process keeps its identity", () => {
  const first = identifyProcess(process.pid);
  expect(first).not.toBeNull();
  expect(identifyProcess(process.pid)).toEqual(first);
});
