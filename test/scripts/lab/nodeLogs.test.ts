import { expect, test } from "vitest";
import { readNodeLog } from "../../../scripts/lab/nodeLogs.ts";

const line = (fields: object) => JSON.stringify({ level: "info", ...fields });

test("the elections that each boot won, and its exits, are read from a node's log", () => {
  const text = [
    line({ pid: 11, msg: "starting" }),
    line({ pid: 11, event: "became-leader", term: 3 }),
    line({ pid: 12, event: "became-leader", term: 5 }),
    line({ pid: 12, exitCode: 70, why: "two logs differ", msg: "ending" }),
  ].join("\n");
  expect(readNodeLog("node1", text)).toEqual({
    elections: [
      { node: "node1", boot: "11", term: 3 },
      { node: "node1", boot: "12", term: 5 },
    ],
    endings: [{ node: "node1", exitCode: 70, why: "two logs differ" }],
  });
});

test("an uncaught error is reported with Node.js's own message", () => {
  const text = [
    line({ pid: 11, msg: "starting" }),
    "file:///app/node/src/main.ts:1",
    "TypeError: x is not a function",
    "    at main (main.ts:1:1)",
    "",
    "Node.js v24.21.0",
  ].join("\n");
  expect(readNodeLog("node1", text).endings).toEqual([
    { node: "node1", exitCode: 1, why: "TypeError: x is not a function" },
  ]);
});

test("a line that was truncated by kill -9 is ignored", () => {
  expect(readNodeLog("node1", '{"event":"became-leader","te')).toEqual({
    elections: [],
    endings: [],
  });
});
