import { expect, test } from "vitest";

// The console is type-checked separately, with the browser's types.
const page = "../../../node/src/console/privateGrants.js";
const { describeRecord, listGrants } = (await import(page)) as {
  describeRecord(report: object): string;
  listGrants(report: object): readonly Record<"appId" | "composeHash" | "standing", string>[];
};

const [contract, earlier] = [`0x${"c1".repeat(20)}`, `0x${"c0".repeat(20)}`];
const report = {
  contract,
  isKept: true,
  upgrade: null,
  isRestored: false,
  present: ["b/2", "a/1"],
  grants: [
    { contract, appId: "b", composeHash: "2", timeMs: 3, block: 3 },
    { contract, appId: "b", composeHash: "1", timeMs: 2, block: 2 },
    { contract: earlier, appId: "b", composeHash: "2", timeMs: 1, block: 1 },
  ],
};

test("grants are listed by app, including one that is not recorded yet", () => {
  expect(
    listGrants(report).map((row) => `${row.appId}/${row.composeHash} ${row.standing}`),
  ).toEqual(["a/1 present", "b/2 under 0xc0c0…c0c0", "b/1 removed", "b/2 present"]);
});

test("the note reports each reason why grants may be missing", () => {
  expect(describeRecord(report)).not.toContain("missing");
  for (const change of [
    { isKept: false },
    { isRestored: true },
    { upgrade: { timeMs: 0, block: 1 } },
  ])
    expect(describeRecord({ ...report, ...change })).toContain("missing");
});
