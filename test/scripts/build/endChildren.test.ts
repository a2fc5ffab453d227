import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { identifyProcess } from "../../../scripts/lib/identity.ts";

/** Starts a program as a cluster does, pauses it, and prints its pid. */
const interruptedTest = `
  const child = child_process.spawn("sleep", ["600"], { detached: true, stdio: "ignore" });
  child.once("spawn", () => child.kill("SIGSTOP") && console.log(String(child.pid)));`;

test.each(["SIGINT", "SIGTERM", "SIGHUP"] as const)(
  "a test that is interrupted by %s leaves no program running",
  async (signal) => {
    const args = ["--import", "./test/support/endChildren.ts", "--eval", interruptedTest];
    const worker = spawn(process.execPath, args);
    const pid = Number(String(await once(worker.stdout, "data")));
    onTestFinished(() => void (identifyProcess(pid) !== null && process.kill(pid, "SIGKILL")));
    expect(identifyProcess(pid)).not.toBeNull();
    worker.kill(signal);
    expect(await once(worker, "exit")).toEqual([null, signal]);
    await expect.poll(() => identifyProcess(pid)).toBeNull();
  },
);
