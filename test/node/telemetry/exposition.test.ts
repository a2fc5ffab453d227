import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { createGauge } from "../../../node/src/telemetry/exposition.ts";

const help = 'Files in "C:\\data".\nLinks are not counted.';
const text = createGauge({ name: "files", help }, "gauge", () => 1).text();

test("a help text has its backslashes and line breaks escaped, but not its quotes", () => {
  expect(text.split("\n")[0]).toBe(
    String.raw`# HELP files Files in "C:\\data".\nLinks are not counted.`,
  );
});

// promtool is part of Prometheus, which is not installed on every machine.
const hasPromtool = spawnSync("promtool", ["--version"]).status === 0;

test.runIf(hasPromtool)("promtool accepts an escaped help text", () => {
  const { status, stderr } = spawnSync("promtool", ["check", "metrics"], {
    input: text,
    encoding: "utf8",
  });
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
});
