import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { isStopped, waitUntilStopped } from "../../../scripts/lib/stopped.ts";

const isKnown = existsSync("/proc/self/task");

test.runIf(isKnown)(
  "a process counts as stopped once all of its threads have stopped",
  async () => {
    const child = spawn(process.execPath, ["-e", "setInterval(() => console.log(1), 10)"]);
    onTestFinished(() => void child.kill("SIGKILL"));
    await once(child.stdout, "data");
    const pid = child.pid ?? 0;
    expect(isStopped(pid)).toBe(false);
    await expect(waitUntilStopped(pid)).rejects.toThrow(
      `process ${pid} is still running 5000 ms after SIGSTOP`,
    );
    child.kill("SIGSTOP");
    await waitUntilStopped(pid);
    expect(isStopped(pid)).toBe(true);
    child.kill("SIGCONT");
    await expect.poll(() => isStopped(pid)).toBe(false);
  },
);

test("waiting for a nonexistent process to stop returns at once", async () => {
  expect(isStopped(2 ** 30)).toBeNull();
  await waitUntilStopped(2 ** 30);
});
