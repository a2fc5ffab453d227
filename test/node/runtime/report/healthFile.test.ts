import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { beforeEach, expect, test, vi } from "vitest";
import {
  healthCheckEveryMs,
  openHealthFile,
} from "../../../../node/src/runtime/report/healthFile.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { patienceMs } from "../../../support/patience.ts";
import { recordingLog } from "../../../support/recorders.ts";

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval", "Date"], now: 1_800_000_000_000 });
  return () => vi.useRealTimers();
});

/** Lets time pass until the file has this status. @returns its timestamp */
function waitForStatus(path: string, status: string): Promise<number> {
  return vi.waitFor(() => {
    vi.advanceTimersByTime(healthCheckEveryMs);
    const [actual, seconds] = readFileSync(path, "utf8").split("\n");
    expect(actual).toBe(status);
    return Number(seconds);
  }, patienceMs);
}

test("the health file follows the node's health, and is unhealthy before and after", async () => {
  const path = join(temporaryFolder(), "status");
  writeFileSync(path, "healthy\n1799999999\n");
  let isHealthy = true;
  const file = await openHealthFile(path, () => isHealthy, recordingLog().log);
  expect(readFileSync(path, "utf8")).toBe("unhealthy\n1800000000\n");
  expect(await waitForStatus(path, "healthy")).toBeGreaterThan(1_800_000_000);
  isHealthy = false;
  await waitForStatus(path, "unhealthy");
  isHealthy = true;
  await waitForStatus(path, "healthy");
  await file.close();
  expect(readFileSync(path, "utf8")).toMatch(/^unhealthy\n\d{10}\n$/);
});

test.each([
  ["healthy during a short election", [true, false, false, false, false, false], "healthy"],
  ["unhealthy after six failed checks", [true, ...Array(6).fill(false)], "unhealthy"],
  ["unhealthy until its first passed check", [false], "unhealthy"],
])("a node is reported as %s", async (_, checks, status) => {
  const path = join(temporaryFolder(), "status");
  const remaining = [...checks];
  await openHealthFile(path, () => remaining.shift(), recordingLog().log);
  for (const nth of checks.keys()) {
    vi.advanceTimersByTime(healthCheckEveryMs);
    // `vi.waitFor` would advance the clock, and cause further checks.
    while (!readFileSync(path, "utf8").endsWith(`\n${1_800_000_001 + nth}\n`)) await pause(1);
  }
  expect(readFileSync(path, "utf8").split("\n")[0]).toBe(status);
});

test("a health file that cannot be written causes one warning, and is tried again", async () => {
  const path = join(temporaryFolder(), "missing", "status");
  const { log, lines } = recordingLog();
  const file = await openHealthFile(path, () => true, log);
  await vi.waitFor(() => {
    vi.advanceTimersByTime(healthCheckEveryMs);
    expect(lines.length).toBeGreaterThan(1);
  }, patienceMs);
  mkdirSync(dirname(path));
  await waitForStatus(path, "healthy");
  await file.close();
  expect(lines.filter(({ level }) => level === "warn")).toMatchObject([
    { sentence: expect.stringContaining("cannot write HEALTH_FILE") },
  ]);
});
