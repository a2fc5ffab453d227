import { expect, test } from "vitest";
import { runCommand } from "../../run.ts";

const chaos = (...args: readonly string[]) => runCommand(["chaos", ...args]);

test("--help lists every option, every fault, and examples", async () => {
  const { code, output } = await chaos("--help");
  expect(code).toBe(0);
  for (const expected of ["--nodes", "--seed", "pause-at-quorum", "Examples:", "Exit code:"]) {
    expect(output).toContain(expected);
  }
});

test.for([
  ["--nodes", "2", "Expected a whole number from 3 to 9."],
  ["--seed", "-1", "Expected a whole number from 0 to 4294967295."],
  [
    "--faults",
    "kill,earthquake",
    'There is no fault "earthquake"; expected one or more of kill, pause,',
  ],
  ["--sceonds", "3", "unknown option '--sceonds'"],
] as const)("%s %s is refused with exit code 2", async ([option, value, reason]) => {
  const { code, complaint } = await chaos(option, value);
  expect(code).toBe(2);
  expect(complaint).toContain(reason);
});

test("--dry-run prints the schedule of a seed and starts nothing", async () => {
  const { code, output } = await chaos("--seed", "42", "--dry-run", "--faults", "kill,isolate");
  expect(code).toBe(0);
  expect(output).toMatch(/^seed 42: \d+ faults on 3 nodes, 8 clients$/m);
  expect(output).toMatch(
    /^1\. +at 2\.00 s +for \d\.\d\d s +(kill|isolate) +(leader|follower \d)$/m,
  );
});

test("a schedule for containers omits faults that they do not support", async () => {
  const { code, output } = await chaos("--docker", "--dry-run", "--faults", "isolate,lossy-links");
  expect(code).toBe(0);
  expect(output).toContain(" isolate ");
  expect(output).not.toContain("lossy-links");
});

test("--docker with only unsupported faults exits with code 2", async () => {
  const { code, complaint } = await chaos("--docker", "--faults", "slow-links,resets");
  expect(code).toBe(2);
  expect(complaint).toMatch(
    /^error: none of these faults is supported \(slow-links, resets\): Docker networks can only disconnect/,
  );
});

test("only a schedule with --production has the faults that need it", async () => {
  expect((await chaos("--each", "--dry-run")).output).not.toContain("root-password");
  expect((await chaos("--production", "--dry-run")).output).toContain("root-password");
  const { code, complaint } = await chaos("--faults", "provider-503");
  expect(code).toBe(2);
  expect(complaint).toContain("only a cluster with --production has RPC providers");
  expect((await chaos("--production", "--docker")).code).toBe(2);
});
