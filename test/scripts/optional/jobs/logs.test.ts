import { expect, test } from "vitest";
import { showLog } from "../../../../scripts/optional/jobs/logs.ts";
import type { Market } from "../../../../scripts/optional/jobs/worker/market.ts";

async function followLog(parts: (readonly [string, number, number, string])[]) {
  const call = async (route: string) => {
    if (route.endsWith("/output")) return { output: "at the end\n" };
    const [status, attempt, from, text] = parts.shift() ?? expect.unreachable();
    return { status, attempt, from, next: from + text.length, text };
  };
  const lines: string[] = [];
  const screen = {
    print: (text: string) => lines.push(text),
    printStatus: (text: string) => lines.push(`(${text})`),
  };
  await showLog({ call } as Pick<Market, "call">, { id: "j1", follow: true }, screen, 0);
  return lines;
}

test("output is followed in whole lines, across gaps and attempts, until there is a result", async () => {
  const lines = await followLog([
    ["open", 0, 0, ""],
    ["running", 1, 0, "one\ntw"],
    ["running", 1, 6, "o\nthr"],
    ["running", 2, 100, "again\n"],
    ["submitted", 2, 106, "last"],
  ]);
  expect(lines).toEqual([
    ...["one", "two", "thr", "(j1: attempt 2)", "(j1: 100 characters are no longer kept)"],
    ...["again", "last", "(j1 is submitted)"],
  ]);
});

test("the result's text is shown if the worker shared no output", async () => {
  expect(await followLog([["confirmed", 1, 0, ""]])).toEqual(["at the end", "(j1 is confirmed)"]);
});
