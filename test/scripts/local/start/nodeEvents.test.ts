import { appendFileSync, mkdirSync, renameSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createNodeEventReader } from "../../../../scripts/local/start/nodeEvents.ts";
import { temporaryFolder } from "../../../support/folders.ts";

function setUp(sinceMs = 0) {
  const folder = temporaryFolder();
  for (const node of ["node1", "node2"]) mkdirSync(join(folder, node));
  return {
    read: createNodeEventReader(folder, sinceMs),
    log: join(folder, "node1/node.log"),
    otherLog: join(folder, "node2/node.log"),
    exit: join(folder, "node1/exit"),
  };
}

function line(timeMs: number): string {
  return `${JSON.stringify({ level: "info", time: new Date(timeMs), msg: "ü" })}\n`;
}

test("the nodes' lines are merged by time, and returned once", () => {
  const { read, log, otherLog } = setUp();
  appendFileSync(log, `${line(1)}not JSON\n${line(3)}`);
  appendFileSync(otherLog, line(2));
  expect(read().map(({ node }) => node)).toEqual(["node1", "node2", "node1"]);
  expect(read()).toEqual([]);
});

test("a line that is cut within a character is returned when it is complete", () => {
  const { read, log } = setUp();
  const bytes = Buffer.from(line(1));
  appendFileSync(log, bytes.subarray(0, -4));
  expect(read()).toEqual([]);
  appendFileSync(log, bytes.subarray(-4));
  expect(read()).toMatchObject([{ entry: { msg: "ü" } }]);
});

test("a rotation of the log loses no line", () => {
  const { read, log } = setUp();
  appendFileSync(log, line(1));
  read();
  appendFileSync(log, line(2));
  renameSync(log, `${log}.previous`);
  appendFileSync(log, line(3));
  expect([...read(), ...read()].map(({ timeMs }) => timeMs)).toEqual([2, 3]);
});

test("lines and exits from before the reader's start are left out", () => {
  const { read, log, exit } = setUp(5_000);
  appendFileSync(log, line(4_999) + line(5_000));
  writeFileSync(exit, "1\nold\n");
  utimesSync(exit, 4, 4);
  expect(read()).toMatchObject([{ timeMs: 5_000 }]);
  writeFileSync(exit, "2\nbad\nquota\n");
  expect(read()).toMatchObject([{ kind: "exit", code: 2, stderr: "bad\nquota" }]);
  expect(read()).toEqual([]);
});

test("a log that cannot be read is reported, and the other logs are still followed", () => {
  const { read, log, otherLog } = setUp();
  mkdirSync(log);
  appendFileSync(otherLog, line(1));
  expect(read()).toMatchObject([{ node: "node2" }, { node: "node1", kind: "unreadable" }]);
});
