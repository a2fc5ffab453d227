import { expect, onTestFinished, test, vi } from "vitest";
import { openProcessRecord } from "../../../node/src/startup/processRecord.ts";
import { slowDownRestartLoop } from "../../../node/src/startup/restartLoop.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { skipPauses } from "../../support/pauses.ts";
import { recordingLog } from "../../support/recorders.ts";

const listPauses = skipPauses();

test("a node that keeps exiting pauses before it calls the chain, until it lasts or gets other variables", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const folder = temporaryFolder();
  const { log, lines } = recordingLog();
  const { signal } = new AbortController();
  async function start(times: number, environment = {}): Promise<void> {
    for (let each = 0; each < times; each += 1) {
      vi.clearAllTimers();
      const processRecord = openProcessRecord(folder, environment);
      await slowDownRestartLoop({ processRecord, log, onWaiting: () => undefined, signal });
    }
  }
  await start(14);
  vi.runAllTimers();
  await start(5);
  await start(5, { LOG_LEVEL: "debug" });
  expect(listPauses()).toEqual([5, 10, 20, 40, 80, 160, 320, 600, 600].map((s) => s * 1_000));
  expect(lines[0]).toMatchObject({ level: "warn", sentence: expect.stringContaining("5 times") });
});
