import { expect, onTestFinished, test, vi } from "vitest";
import { parseJobOptions } from "../../../../scripts/optional/jobs/cli.ts";
import { computeStartTimes } from "../../../../scripts/optional/jobs/schedule.ts";

const post = (...options: readonly string[]) =>
  parseJobOptions(["post", "--module", "a.wasm", "--reward", "1", ...options]);

test("--env takes the given value, or the one in the environment", () => {
  vi.stubEnv("API_KEY", "of this shell");
  onTestFinished(() => void vi.unstubAllEnvs());
  const { task } = post("--env", "API_KEY", "--env", "TEXT=a=b\nc", "--env", "EMPTY=");
  const env = { API_KEY: "of this shell", TEXT: "a=b\nc", EMPTY: "" };
  expect(task).toMatchObject({ request: { env, verifiedOnly: false } });
  expect(post("--verified-only").task).toMatchObject({ request: { env: {}, verifiedOnly: true } });
});

test("a dispute needs a reason, and only funded jobs can be settled", () => {
  const dispute = ["dispute", "j7", "--reason", "it is empty"];
  const task = { kind: "dispute", id: "j7", reason: "it is empty" };
  expect(parseJobOptions(dispute).task).toEqual(task);
  expect(() => parseJobOptions(["dispute", "j7"])).toThrow("--reason");
  expect(() => parseJobOptions(["settle", "j7"])).toThrow("a job with a reward, such as c1");
});

test.each(["NOT_SET_ANYWHERE", "=value", ""])(
  "a variable without a name or value is refused: %j",
  (text) => {
    expect(() => post("--env", text)).toThrow("Expected NAME=VALUE, or the name of a variable");
  },
);

test("a schedule is in this machine's zone, which is UTC if TZ is empty, and must have a name", () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  function scheduleIn(zone: string) {
    vi.stubEnv("TZ", zone);
    return parseJobOptions(["schedule", "s1", "--module", "a.wasm", "--every", "night"]).task;
  }
  expect(scheduleIn("Asia/Tokyo")).toMatchObject({ timeZone: "Asia/Tokyo" });
  expect(scheduleIn("")).toMatchObject({ timeZone: "UTC" });
  expect(() => scheduleIn("JST-9")).toThrow("expected --time-zone");
});

test("recurring paid jobs need a count, and must end while the members still store their files", () => {
  expect(() => post("--every", "night")).toThrow("--every and --times together");
  expect(() => post("--every", "often", "--times", "2")).toThrow('such as "every night"');
  expect(() => post("--not-before", "2001-01-01")).toThrow("a time in the future");
  expect(() => post("--not-before", "2099-04-31T12:00Z")).toThrow("a day that exists");
  expect(() => post("--every", "night", "--time-zone", "BST")).toThrow("read as Asia/Dhaka");
  const starts = (times: string) => {
    const { task } = post("--every", "night", "--times", times, "--time-zone", "UTC");
    return task.kind === "series" ? computeStartTimes(task, task.request) : [];
  };
  expect(starts("3").map((seconds) => seconds % 86_400)).toEqual([10_800, 10_800, 10_800]);
  expect(() => starts("31")).toThrow("for 30 days");
});
