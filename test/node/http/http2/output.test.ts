import { Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { createOutput, periodMs, promptFramesMax } from "../../../../node/src/http/http2/output.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout"] }));
afterEach(() => {
  vi.runAllTimers();
  vi.useRealTimers();
});

function openOutput() {
  const socket = new Socket();
  const writes: string[] = [];
  vi.spyOn(socket, "write").mockImplementation((bytes) => writes.push(String(bytes)) > 0);
  return { ...createOutput(socket, () => undefined), writes };
}

/** Uses up the frames that the period sends at once. */
async function beginBusyPeriod(): Promise<readonly string[]> {
  const { pushSoon, writes } = openOutput();
  for (let count = 0; count < promptFramesMax; count += 1) {
    pushSoon(Buffer.from("x"));
    await nextTurn();
  }
  return writes;
}

test("a few frames that may wait are sent at once, in every period", async () => {
  expect(await beginBusyPeriod()).toHaveLength(promptFramesMax);
  vi.advanceTimersByTime(periodMs);
  expect(await beginBusyPeriod()).toHaveLength(promptFramesMax);
});

test("further frames share one write for each connection, at the end of the period", async () => {
  await beginBusyPeriod();
  const outputs = [openOutput(), openOutput()];
  for (const text of ["a", "b", "c"]) {
    for (const { pushSoon } of outputs) pushSoon(Buffer.from(text));
    await nextTurn();
  }
  expect(outputs.map(({ writes }) => writes)).toEqual([[], []]);
  vi.advanceTimersByTime(periodMs);
  expect(outputs.map(({ writes }) => writes)).toEqual([["abc"], ["abc"]]);
});

test("a waiting frame goes first when another frame, a full record or the end follows", async () => {
  await beginBusyPeriod();
  const [urgent, full, ended] = [openOutput(), openOutput(), openOutput()];
  const record = "b".repeat(16_384);
  for (const { pushSoon } of [urgent, full, ended]) pushSoon(Buffer.from("a"));
  urgent.push(Buffer.from("b"));
  full.pushSoon(Buffer.from(record));
  ended.end();
  await nextTurn();
  expect([urgent.writes, full.writes, ended.writes]).toEqual([["ab"], [`a${record}`], ["a"]]);
});
