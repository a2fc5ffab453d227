import { expect, test } from "vitest";
import { createMemberNames } from "../../../../node/src/runtime/contract/memberNames.ts";
import { createChainView, walletForToken } from "../../../support/chainViews.ts";

test.each([
  ["node7", "node7"],
  ["  berlin 1 ", "berlin 1"],
  ["", "token-2"],
  [" ", "token-2"],
  ["token-3", "token-2"],
  ["a\u001b[2J\nb\u202e", "a\\u001b[2J\\u000ab\\u202e"],
])("token 2, minted with the name %j, is displayed as %j", (minted, name) => {
  const names = createMemberNames();
  names.add(2n, minted);
  expect(names.forToken(2n)).toBe(name);
});

test("a token without a known name is displayed by its id, and a non-member by its wallet", () => {
  const names = createMemberNames();
  names.onView(createChainView({ tokens: [1, 2] }));
  expect(names.forWallet(walletForToken(2))).toBe("token-2");
  expect(names.forWallet(walletForToken(9))).toBe(walletForToken(9));
});

test("a name that two members share belongs to the member with the older token, until that member leaves", () => {
  const names = createMemberNames();
  names.add(2n, "node2");
  names.add(4n, "node2");
  names.onView(createChainView({ tokens: [1, 2, 4] }));
  expect([names.forToken(2n), names.forToken(4n)]).toEqual(["node2", "token-4"]);
  names.onView(createChainView({ tokens: [1, 4] }));
  expect(names.forToken(4n)).toBe("node2");
});

test("a member that has left keeps its name", () => {
  const names = createMemberNames();
  names.add(2n, "node2");
  names.onView(createChainView({ tokens: [1, 2] }));
  names.onView(createChainView({ tokens: [1] }));
  expect(names.forWallet(walletForToken(2))).toBe("node2");
});
