import { expect, test } from "vitest";
import { spawnJobProcess } from "../../../../../scripts/optional/jobs/worker/child.ts";

test("jobs run in their own process groups, so Ctrl-C reaches only the worker", async () => {
  const { pid, ended } = spawnJobProcess("sh", ["-c", "ps -o pgid= -p $$"], process.env);
  expect(Number((await ended).output)).toBe(pid);
});

test("a job's progress is the last line that is only a percentage", async () => {
  const readProgress = async (text: string) => {
    const { ended, progress } = spawnJobProcess("printf", ["%b", text], process.env);
    await ended;
    return progress();
  };
  expect(await readProgress("7 %\\n42.5%\\n99 % of it\\n101 %\\n4")).toBe(42.5);
  expect(await readProgress("10 %\\r100 %\\r\\n")).toBe(100);
  expect(await readProgress("it begins\\n")).toBeUndefined();
});
