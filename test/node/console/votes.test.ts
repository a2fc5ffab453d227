import { expect, test } from "vitest";

// The console is type-checked separately, with the browser's types.
const folder = "../../../node/src/console";
const { describeElection } = (await import(`${folder}/votes.js`)) as {
  describeElection(report: object): string | null;
};

test("a member's vote is shown until there is a leader again", () => {
  const report = {
    status: { node: { name: "node3" } },
    electionEvents: [{ event: "voted", message: "voted no confidence in node1" }],
  };
  expect(describeElection({ ...report, health: { ok: false } })).toBe(
    "node3: voted no confidence in node1",
  );
  expect(describeElection({ ...report, health: { ok: true } })).toBeNull();
});

test("an election that the chain has not recorded is shown with its voters", () => {
  const signatures = [{ member: "0x1111001111" }, { member: "0x2222002222" }];
  const status = { unrecorded: { elections: [{ successor: "0x2222002222", signatures }] } };
  expect(describeElection({ status, health: { ok: true } })).toMatch(
    /^0x2222…2222 was voted in by 0x1111…1111 and 0x2222…2222\./,
  );
});
