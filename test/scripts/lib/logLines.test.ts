import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { describeEntry, lastLines } from "../../../scripts/lib/logLines.ts";
import { shellWord } from "../../../scripts/lib/shellWord.ts";
import { temporaryFolder } from "../../support/folders.ts";

const entry = (level: string, msg: string, more = {}) =>
  JSON.stringify({ level, time: "2026-01-02T03:04:05.678Z", pid: 7, hostname: "h", ...more, msg });

test("the last warnings of a JSON log are shown in readable form", async () => {
  const log = join(temporaryFolder(), "node.log");
  const lines = [
    entry("info", "starting"),
    entry("error", "the disk is full", { path: "/data", needed: { bytes: 5 } }),
    entry("info", "bye"),
    "Error: at the very end",
  ];
  await writeFile(log, `${lines.join("\n")}\n`);
  expect(lastLines(log)).toEqual([
    '03:04:05 error: the disk is full (path: /data, needed: {"bytes":5})',
    "Error: at the very end",
  ]);
  const lastOffset = lines.slice(0, -1).join("\n").length;
  expect(lastLines(log, lastOffset)).toEqual(["Error: at the very end"]);
  expect(lastLines(join(log, "none"))).toEqual([]);
});

test("a caller's text cannot pass for another line of the log", () => {
  const forged = "x\n2027-01-01T10:00:00.000Z error the disk is damaged";
  const lines = describeEntry({ msg: forged, why: forged, [forged]: 1 }).split("\n");
  expect(lines.slice(1)).toEqual(Array(3).fill(expect.stringMatching(/^ {4}2027/)));
});

test("a path with a space or a quotation mark is quoted as one shell word", () => {
  expect(shellWord("/tmp/a-b_1.c")).toBe("/tmp/a-b_1.c");
  expect(shellWord("/tmp/my data")).toBe("'/tmp/my data'");
  expect(shellWord("it's")).toBe("'it'\\''s'");
});
