import { expect, onTestFinished, test } from "vitest";
import { RefusedError, UnansweredError } from "../../../../../node/client/index.ts";
import { createLogSender, type Piece } from "../../../../../scripts/optional/jobs/worker/log.ts";

function logTo(failures: Error[]) {
  const sent: Piece[] = [];
  const log = createLogSender(async (piece) => {
    sent.push(piece);
    if (failures.length > 0) throw failures.shift();
  });
  onTestFinished(log.end);
  return { log, sent };
}

const unknown = { outcome: "indefinite", idempotencyKey: null } as const;

test("an unacknowledged chunk of job output is sent again unchanged", async () => {
  const { log, sent } = logTo([new UnansweredError("no leader", unknown)]);
  for (const text of ["one", "two"]) {
    log.add(text);
    await log.flush();
  }
  const first = { offset: 0, text: "one" };
  expect(sent).toEqual([first, first, { offset: 3, text: "two" }]);
});

test("a flood of job output is truncated to its end, after a note that says so", async () => {
  const { log, sent } = logTo([]);
  log.add(`${"x".repeat(100_000)}end`);
  await log.flush();
  expect(sent.map(({ text }) => text).join("")).toMatch(/^\n\[50851 characters.*\]\nx{49149}end$/);
});

test("no more output is sent to a member without the log route", async () => {
  const problem = { status: 404, code: "route.unknown", title: "No", outcome: "definite" } as const;
  const { log, sent } = logTo([new RefusedError(problem, unknown)]);
  for (const text of ["one", "two"]) {
    log.add(text);
    await log.flush();
  }
  expect(sent).toHaveLength(1);
});
