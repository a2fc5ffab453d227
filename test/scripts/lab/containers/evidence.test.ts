import { expect, test } from "vitest";
import { parseNodeReports } from "../../../../scripts/lab/containers/evidence.ts";

const line = (fields: Readonly<Record<string, unknown>>) => JSON.stringify({ pid: 1, ...fields });
const start = line({ version: "0.1.0", msg: "starting" });
const election = (term: number) => line({ event: "became-leader", term, msg: "became-leader" });
const printed = (...lines: readonly string[]) => ({ stdout: `${lines.join("\n")}\n`, stderr: "" });

test("two boots of a container are told apart although they share a process id", () => {
  const log = printed(start, election(3), election(4), start, election(4));
  expect(parseNodeReports("node1", log).elections).toEqual([
    { node: "node1", boot: "boot 1", term: 3 },
    { node: "node1", boot: "boot 1", term: 4 },
    { node: "node1", boot: "boot 2", term: 4 },
  ]);
});

test("deliberate exits and crashes are both reported", () => {
  const ended = line({ exitCode: 70, why: "the logs differ", msg: "ending" });
  const stderr = "TypeError: no\n    at x.js:1\n\nNode.js v24.1.0\n";
  expect(parseNodeReports("node2", { ...printed(start, ended), stderr }).endings).toEqual([
    { node: "node2", exitCode: 70, why: "the logs differ" },
    { node: "node2", exitCode: 1, why: "TypeError: no" },
  ]);
});

test("a log that does not begin with a start-up line is rejected", () => {
  expect(() => parseNodeReports("node3", printed(election(2)))).toThrow(
    "node3's log does not begin with a start line",
  );
});

test("a container that never started has no elections or exits", () => {
  expect(parseNodeReports("node1-clone", printed())).toEqual({ elections: [], endings: [] });
});
