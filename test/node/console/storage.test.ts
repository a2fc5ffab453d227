/** What the console's overview says about the store's size, backups and each member's figures. */
import { expect, test } from "vitest";

type Figure = { readonly text: string; readonly note: string; readonly tone: string | null };

// The console is type-checked separately, with the browser's types.
const folder = "../../../node/src/console";
const { describeQuota, describeBackup, memberFigureColumns, privateColumns, describeCounter } = {
  ...(await import(`${folder}/storage.js`)),
  ...(await import(`${folder}/memberFigures.js`)),
  ...(await import(`${folder}/privateState.js`)),
  ...(await import(`${folder}/counter.js`)),
} as {
  describeQuota(usage: object | undefined): Figure;
  describeBackup(status: object, nowMs: number, leaderStatus?: object): Figure;
  memberFigureColumns: Record<string, (row: object) => string>;
  privateColumns: { Limit(owner: object): object };
  describeCounter(value: number | null, context: object): readonly string[];
};

const mebibyte = 1_024 ** 2;

test.each([
  [1.5, "1.5 MiB", "1 % of the quota of 100 MiB", null],
  [80, "80 MiB", "80 % of the quota of 100 MiB", "warn"],
  [2_048, "2.0 GiB", "over the quota of 100 MiB: puts fail", "bad"],
])("a store of %d MiB is shown against its quota", (used, text, note, tone) => {
  const usage = { usedBytes: used * mebibyte, quotaBytes: 100 * mebibyte };
  expect(describeQuota(usage)).toMatchObject({ text, note, tone });
});

test.each([
  [8_192, { text: "8.0 KiB, 12 % used", tone: undefined }],
  [1_100, { text: "1.1 KiB, 93 % used", tone: "warn" }],
  [0, { text: "0 B, full", tone: "bad" }],
])("private state of 1 KiB is shown against a limit of %s bytes", (limit, cell) => {
  expect(privateColumns.Limit({ usedBytes: 1_024, shareBytes: limit })).toMatchObject(cell);
});

test.each([
  [0, true, null, ["0", ""]],
  [1_234, false, null, ["1,234", "may be out of date"]],
  [null, false, null, ["", "not known yet"]],
  [null, true, "anna", ["", "anna may not read it"]],
])("the counter %s is shown with the reason for any doubt", (value, isHealthy, user, texts) => {
  expect(describeCounter(value, { isHealthy, user })).toEqual(texts);
});

test("the last backup is shown with its age, and a missing or failed one is a warning", () => {
  const show = (backup: object) =>
    describeBackup({ backup: { last: null, schedule: null, failure: null, ...backup } }, 180_000);
  const last = { time: 60_000, revision: 1_234, bytes: 512, location: null };
  expect(show({})).toEqual({ text: "No backup yet", note: "no schedule", tone: "warn" });
  expect(show({ last: { ...last, location: "s3://b/k" }, schedule: "0 3 * * *" })).toEqual({
    text: "2 min ago",
    note: "revision 1,234, 512 B, at s3://b/k; schedule 0 3 * * *",
    tone: null,
  });
  expect(show({ last, failure: "status 403" })).toMatchObject({
    note: "revision 1,234, 512 B, downloaded; the last scheduled attempt failed: status 403",
    tone: "warn",
  });
});

test("a follower's console shows that the leader's backup failed", () => {
  const backup = { last: null, schedule: "0 3 * * *", failure: null };
  const leaderStatus = { backup: { ...backup, failure: "status 403" } };
  expect(describeBackup({ backup }, 0, leaderStatus).note).toContain("failed: status 403");
});

test("a member that is starting shows its version, and no warning for the figures that it lacks", () => {
  const own = { status: { node: { version: "1.2.3" } }, storage: null, timings: null };
  const cells = Object.values(memberFigureColumns).map((show) => show({ name: "node1", own }));
  expect(cells).toEqual(["node1", "1.2.3", "–", "–", "–", "–"]);
  expect(describeQuota(undefined)).toMatchObject({ text: "–", tone: null });
});
