import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { openProcessRecord } from "../../../node/src/startup/processRecord.ts";
import { toPublicReason } from "../../../node/src/startup/startFailure.ts";
import { temporaryFolder } from "../../support/folders.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test("early exits are counted until a process lasts, stops, or gets other variables", () => {
  const folder = temporaryFolder();
  const start = (environment = {}) => {
    vi.clearAllTimers();
    return openProcessRecord(folder, environment);
  };
  start().recordFailure(2, "wrong contract");
  expect(start().lastExit).toMatchObject({ exitCode: 2, reason: "wrong contract", count: 1 });
  expect(start().lastExit).toMatchObject({ exitCode: null, count: 2 });
  vi.runAllTimers();
  expect(start().lastExit).toMatchObject({ exitCode: null, count: 0 });
  start().recordStop();
  expect(start().lastExit).toBeNull();
  expect(start({ LOG_LEVEL: "debug" }).lastExit).toBeNull();
});

test.each([
  ['{"version":1,"rootHash":"scrypt:00:11","exit":null}\n   ', "scrypt:00:11"],
  ['{"version":1,"root', null],
])("the file %j has the hash %j", (text, rootHash) => {
  const folder = temporaryFolder();
  writeFileSync(join(folder, "process.json"), text);
  expect(openProcessRecord(folder, {}).getRootHash()).toBe(rootHash);
});

test.each([1, 70, 75])("the public reason for exit code %i does not repeat the error", (code) => {
  expect(toPublicReason(code, "Error: Ada")).not.toContain("Ada");
});
