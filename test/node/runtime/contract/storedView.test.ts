import { expect, test } from "vitest";
import {
  findStoredViewMismatch,
  type StartingNode,
} from "../../../../node/src/runtime/contract/storedView.ts";
import { createChainView, walletForToken } from "../../../support/chainViews.ts";
import { makeEntries, termStart } from "../../consensus/support.ts";
import { createStoredView } from "./knowledge.ts";

const stored = createStoredView();
const { roster } = stored.view.view;
const laterRoster = createChainView({ tokens: [1, 2, 4] }).view.roster;
const node: StartingNode = {
  wallet: walletForToken(1),
  contract: stored.contract,
  composeHash: stored.composeHash,
  endpoint: "http://127.0.0.1:8081",
  peerEndpoint: "127.0.0.1:9081",
  recovered: { snapshot: null, entries: makeEntries([[1, termStart(roster)]]) },
};
const laterLog = makeEntries([
  [1, termStart(roster)],
  [2, termStart(laterRoster)],
]);

test("14.1 a member considers the view that it has stored", () => {
  expect(findStoredViewMismatch(stored, node)).toBeNull();
});

test.each<[string, Partial<StartingNode>, string]>([
  ["another contract", { contract: "0x01" }, "it belongs to the contract 0xc0c0"],
  ["another compose hash", { composeHash: "02" }, "another compose hash"],
  ["a wallet that is not a member", { wallet: walletForToken(4) }, "does not list this node"],
  ["another ENDPOINT", { endpoint: "http://elsewhere" }, "ENDPOINT has changed"],
  ["another PEER_ENDPOINT", { peerEndpoint: "elsewhere:1" }, "ENDPOINT has changed"],
  ["an empty log", { recovered: { snapshot: null, entries: [] } }, "other members"],
  ["a later roster", { recovered: { snapshot: null, entries: laterLog } }, "other members"],
])("14.1 a node with %s does not consider its stored view", (_, change, problem) => {
  expect(findStoredViewMismatch(stored, { ...node, ...change })?.problem).toContain(problem);
});

test("14.1 a view from before the genesis is not considered", () => {
  const view = createChainView({ tokens: [1, 2, 3], mandate: 0 });
  expect(findStoredViewMismatch({ ...stored, view }, node)?.problem).toContain("has started");
});
