import { expect, test } from "vitest";
import { parseBenchOptions } from "../../../../../scripts/lab/bench/cli.ts";
import { serviceLoadNames } from "../../../../../scripts/lab/bench/service/loads.ts";
import { findBaseline } from "../../../../../scripts/lab/bench/service/run.ts";

test.each([
  ["--service", { service: serviceLoadNames, rounds: 5, seconds: 1, warmUp: 60, growth: 10 }],
  ["--seconds 3 --service read,scan", { service: ["read", "scan"], seconds: 3 }],
  ["--service --rounds 2 --growth 1 --size 0.1", { rounds: 2, growth: 1, size: 0.1 }],
])("bench accepts %s", (args, expected) => {
  expect(parseBenchOptions(args.split(" "))).toMatchObject(expected);
});

test.each([
  ["--service put", "Expected one or more of write, single-write"],
  ["--growth 2", "--growth applies only to --service"],
  ["--service --rows put", "--rows applies only to --production --vs-etcd"],
  ["--service --production", "cannot be used with"],
  ["--service --loads put", "cannot be used with"],
  ["--service --recovery", "cannot be used with"],
])("bench refuses %s", (args, message) => {
  expect(() => parseBenchOptions(args.split(" "))).toThrow(message);
});

test("a missing baseline is an error only if it is required", () => {
  expect(findBaseline("/missing", { isRequired: false })).toBeNull();
  expect(() => findBaseline("/missing", { isRequired: true })).toThrow("needs the program etcd");
});
