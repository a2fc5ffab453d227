import { expect, test } from "vitest";
import {
  memberName,
  parseMemberNames,
} from "../../../../scripts/optional/deployments/memberName.ts";

const names = parseMemberNames(
  JSON.stringify([{ wallet: "0xa", tokenId: "1", slot: 2, name: "node1" }]),
);

test.each([
  [
    "its name and host",
    { member: "0xa", endpoint: "http://10.0.0.1:8080" },
    "node1 (10.0.0.1:8080)",
  ],
  ["its wallet, if it has left", { member: "0xc" }, "0xc"],
])("a member is shown by %s", (_, member, expected) => {
  expect(memberName(member, names)).toBe(expected);
});
