/** The soak program, for a few seconds: a complete run with restarts, and one that is ended early. */
import type { ChildProcess } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import { type Sample, seriesNames } from "../../../scripts/lab/soak/series.ts";
import { pollUntil } from "../../../scripts/lib/wait.ts";
import { launchScript } from "../../scripts/local/start/command.ts";

const timeoutMs = 300_000;
const out = mkdtempSync(join(tmpdir(), "dstack-soak-"));
let running: ChildProcess | null = null;

afterEach(() => {
  running?.kill("SIGTERM");
  rmSync(out, { recursive: true, force: true });
});

test("a short soak test samples every node, restarts the nodes, and accounts for every write", async () => {
  const { code, output } = await soak(
    ...["--hours", "0.005", "--sample-every", "0.5", "--restarts", "0.1"],
    ...["--clients", "4"],
  ).ended;
  const samples = readSamples(out);
  expect(new Set(samples.map(({ node }) => node))).toEqual(new Set(["node1", "node2", "node3"]));
  for (const name of seriesNames) {
    expect(samples.filter(({ [name]: value }) => value !== null).length, name).toBeGreaterThan(3);
  }
  expect(new Set(samples.map(({ pid }) => pid)).size).toBeGreaterThan(3);
  expect(output).toMatch(/ [1-9]\d* restarts; /);
  expect(output).toMatch(/^writes: [1-9]\d* acknowledged, .*: each counted once$/m);
  // In such a short run, anything may look like a trend. The exit code must only match the report.
  expect(code, output).toBe(/GROWS$/m.test(output) ? 1 : 0);
  expect(existsSync(join(out, "cluster"))).toBe(code !== 0);
});

test("Ctrl-C ends a run early, and still prints the report", async () => {
  const { child, ended } = soak("--nodes", "1", "--sample-every", "0.2");
  const sampled = pollUntil(() => readSamples(out).length >= 3, timeoutMs);
  // If it ends before, its output says why.
  expect(await Promise.race([sampled, ended])).toBe(true);
  child.kill("SIGINT");
  const { output } = await ended;
  expect(output).toContain("ending early");
  expect(output).toMatch(/each counted once$/m);
  expect(readFileSync(join(out, "report.txt"), "utf8")).toContain("resident memory");
});

test("an invalid option is reported", async () => {
  const { code, output } = await soak("--hours", "0").ended;
  expect(output).toContain("Expected a number above 0");
  expect(code).toBe(2);
});

function readSamples(directory: string): readonly Sample[] {
  const file = join(directory, "samples.jsonl");
  if (!existsSync(file)) return [];
  const lines = readFileSync(file, "utf8").split("\n").slice(0, -1);
  return lines.map((text) => JSON.parse(text) as Sample);
}

function soak(...options: readonly string[]) {
  const { process: child, output, exited } = launchScript("soak", ["--out", out, ...options]);
  running = child;
  return { child, ended: exited.then((code) => ({ code, output: output() })) };
}
