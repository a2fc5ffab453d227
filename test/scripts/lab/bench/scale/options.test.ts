import { expect, test } from "vitest";
import { parseBenchOptions } from "../../../../../scripts/lab/bench/cli.ts";
import { describeEtcdVersion } from "../../../../../scripts/lab/bench/etcd.ts";
import { checkDiskSpace, parts, scaleSizes } from "../../../../../scripts/lab/bench/scale/plan.ts";

test("--scale runs all benchmark parts at full size, with short workloads", () => {
  expect(parseBenchOptions(["--scale"])).toMatchObject({ scale: parts, size: 1, seconds: 3 });
  expect(parseBenchOptions([])).toMatchObject({ scale: null, seconds: 10 });
});

test("benchmark parts run once each, in the given order and size", () => {
  const args = ["--seconds", "7", "--scale", "leases,keys,leases", "--size", "0.01"];
  expect(parseBenchOptions(args)).toMatchObject({
    scale: ["leases", "keys"],
    size: 0.01,
    seconds: 7,
  });
  expect(scaleSizes(0.01)).toMatchObject({
    large: { keys: 10_000, valueBytes: 5_000, overwrites: 2_000 },
    watchers: 100,
    leases: 1_000,
  });
});

test.each([
  ["--scale lists", "Expected one or more of values, keys, watchers, leases, puts, large, backup."],
  ["--scale --size 0", "Expected a number from 0.001 to 1"],
  ["--scale --size 2", "Expected a number from 0.001 to 1"],
  ["--scale --size 5%", "Expected a number from 0.001 to 1"],
  ["--size 0.5", "--size applies only to --scale"],
  ["--scale --overload", "cannot be used with"],
  ["--scale --recovery", "cannot be used with"],
  ["--scale --tls", "cannot be used with"],
])("bench %s is refused", (args, message) => {
  expect(() => parseBenchOptions(args.split(" "))).toThrow(message);
});

test("the disk must have enough free space for the largest chosen benchmark part", () => {
  expect(checkDiskSpace(parts, scaleSizes(1), 20e9)).toMatch(
    /"large" needs about 37\.7 GB .* 20\.0 GB are free/,
  );
  expect(checkDiskSpace(["values", "keys"], scaleSizes(1), 13e9)).toBeNull();
  expect(checkDiskSpace(parts, scaleSizes(0.1), 20e9)).toBeNull();
});

test.each([
  ["3.4.23", true],
  ["2.9.0", true],
  ["3.5.16", false],
  ["3.10.0", false],
  ["4.0.0-alpha.0", false],
])("the report names etcd version %s, and warns that it is old: %s", (version, isOld) => {
  const text = describeEtcdVersion(version);
  expect(text).toContain(`etcd ${version}`);
  expect(text.includes("warning")).toBe(isOld);
});
