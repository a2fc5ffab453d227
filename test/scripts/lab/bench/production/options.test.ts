import { expect, test } from "vitest";
import { parseBenchOptions } from "../../../../../scripts/lab/bench/cli.ts";
import { rowNames } from "../../../../../scripts/lab/bench/production/rows.ts";

const both = "--production --vs-etcd";

test.each([
  [both, { rows: rowNames, rounds: 5, sidecars: 1_000, seconds: 2, warmUp: 60 }],
  [`${both} --seconds 10 --warm-up 10`, { seconds: 10, warmUp: 10 }],
  [`${both} --rows put,sidecars --sidecars 7`, { rows: ["put", "sidecars"], sidecars: 7 }],
  ["--production", { seconds: 10, warmUp: 10 }],
  ["--etcd-tool package.json --rounds 2", { vsEtcd: true, rounds: 2 }],
  ["--vs-etcd", { seconds: 10, warmUp: 10 }],
])("bench accepts %s", (args, expected) => {
  expect(parseBenchOptions(args.split(" "))).toMatchObject(expected);
});

test.each([
  ["--production --rows put", "--rows applies only to --production --vs-etcd"],
  ["--vs-etcd --rounds 3", "--rounds applies only to --production --vs-etcd"],
  ["--etcd-tool missing", "Expected the program that etcd's tools/benchmark builds"],
  ["--etcd-tool package.json --production", "cannot be used with"],
  [`${both} --rows lease`, "Expected one or more of sidecars, idle"],
  [`${both} --rounds 0`, "from 1 to 100"],
  [`${both} --loads put`, "select them with --rows"],
  [`${both} --connections 4`, "select them with --rows"],
  [`${both} --rows put --sidecars 7`, "add that to --rows"],
  [`${both} --round-trip 20`, "cannot be used with"],
])("bench refuses %s", (args, message) => {
  expect(() => parseBenchOptions(args.split(" "))).toThrow(message);
});
