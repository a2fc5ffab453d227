import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { get } from "../../../scripts/clusterAccess/request.ts";
import { runAndReport } from "../../../scripts/lib/command.ts";
import { setProgress, stopProgress, withProgress } from "../../../scripts/lib/progress.ts";
import { printError, reserveStdout } from "../../../scripts/lib/terminal.ts";
import { patienceMs } from "../../support/patience.ts";

beforeEach(() => {
  vi.stubEnv("DSTACK_CLUSTER_PROGRESS", undefined);
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval", "performance"] });
});

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
  reserveStdout(false);
});

function pass(seconds: number): void {
  vi.advanceTimersByTime(seconds * 1_000);
}

/** Runs `work` as a command with `--json`. @returns the lines on standard error, up to a minute after its end */
async function runWork(work: () => Promise<void> | void): Promise<readonly string[]> {
  const stdout = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  const stderr = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  // Earlier output has the time of another clock.
  printError("");
  stderr.mockClear();
  await runAndReport(["--json"], async () => {
    await work();
    return { exitCode: 0, document: {} };
  });
  pass(60);
  expect(stdout.mock.calls).toEqual([["{}\n"]]);
  return stderr.mock.calls.map(([text]) => String(text).trimEnd());
}

test("a silent command reports its current step, which ends with the next output", async () => {
  const lines = await runWork(() => {
    setProgress("Reading");
    pass(2);
    setProgress("Writing");
    pass(3);
    printError("written");
    pass(3);
  });
  expect(lines).toEqual(["Writing ... (3 s)", "written", "Still working ... (8 s)"]);
});

test("a scope outlasts output, and ends when its work fails", async () => {
  const lines = await runWork(async () => {
    const work = withProgress("Joining", Promise.reject(new Error("refused")));
    pass(1);
    printError("registered");
    pass(3);
    await expect(work).rejects.toThrow("refused");
    pass(3);
  });
  expect(lines).toEqual(["registered", "Joining ... (4 s)", "Still working ... (7 s)"]);
});

test("an hour of polling fills less than a screen", async () => {
  const lines = await runWork(() => {
    for (let poll = 0; poll < 360; poll += 1) {
      setProgress("Waiting");
      pass(10);
    }
  });
  expect(lines).toHaveLength(23);
});

test("no report interrupts a question, or a program that has the terminal", async () => {
  const lines = await runWork(async () => {
    const question = withProgress(null, Promise.resolve());
    pass(60);
    await question;
    pass(2);
    stopProgress();
    pass(60);
  });
  expect(lines).toEqual([]);
});

test("DSTACK_CLUSTER_PROGRESS=off prevents all reports", async () => {
  vi.stubEnv("DSTACK_CLUSTER_PROGRESS", "off");
  expect(await runWork(() => pass(60))).toEqual([]);
});

test("a report names a server until it responds, without the rest of the URL", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const lines = await runWork(async () => {
    const request = get(`http://user:password@${host}/api-key`, patienceMs);
    const [, response] = (await once(server, "request")) as [unknown, ServerResponse];
    pass(3);
    response.end();
    await request;
    pass(3);
  });
  expect(lines).toEqual([
    `Still working; no response yet from ${host} ... (3 s)`,
    "Still working ... (6 s)",
  ]);
});
