import * as AbiParameters from "ox/AbiParameters";
import { expect, test } from "vitest";
import { createTokenHolders } from "../../../../node/src/http/routes/tokenHolders.ts";
import type { LiveReport } from "../../../../node/src/runtime/api/liveReport.ts";

const toAddress = (digit: string) => `0x${digit.repeat(40)}` as const;

/** @param holders a digit for each token, from token 0 on. A further node waits for admission. */
function setUp(holders: string) {
  const state = { holders, calls: 0, nowMs: 0, bootKey: "a", isDown: false };
  const live = () =>
    ({
      members: [...holders, "pending"].map((each, id) => ({
        name: `node${id}`,
        tokenId: `${id}`,
        bootKey: id === 0 ? state.bootKey : "a",
        role: each === "pending" ? each : "follower",
      })),
      status: { chain: { contract: toAddress("f") } },
    }) as unknown as LiveReport;
  async function call(_contract: string, data: string) {
    state.calls += 1;
    if (state.isDown) throw new Error("unreachable");
    const holder = toAddress(state.holders.charAt(Number(data.at(-1))));
    return AbiParameters.encode([{ type: "address" }], [holder]);
  }
  return { state, getHolders: createTokenHolders({ live }, call, () => state.nowMs) };
}

test.each([
  ["11223", "No address holds a quorum of the 5 members."],
  ["1122", "No address holds a quorum of the 4 members."],
  ["2111", `${toAddress("1")} holds 3 of the 4 members, which is a quorum.`],
  ["1", `${toAddress("1")} holds 1 of the 1 member, which is a quorum.`],
])("the holders %s are summarized as: %s", async (holders, summary) => {
  expect(await setUp(holders).getHolders()).toMatchObject({ summary });
});

test("a token's holder is read once for each boot of its member", async () => {
  const { state, getHolders } = setUp("112");
  await Promise.all([getHolders(), getHolders()]);
  state.nowMs = 86_400_000;
  expect(await getHolders()).toMatchObject({ quorumHolder: toAddress("1") });
  expect(state.calls).toBe(3);
  Object.assign(state, { holders: "312", bootKey: "b" });
  expect(await getHolders()).toMatchObject({ quorumHolder: null });
  expect(state.calls).toBe(4);
});

test("a holder that could not be read is asked for again after 30 seconds", async () => {
  const { state, getHolders } = setUp("1");
  state.isDown = true;
  expect(await getHolders()).toBeNull();
  Object.assign(state, { isDown: false, nowMs: 29_999 });
  expect(await getHolders()).toBeNull();
  state.nowMs = 30_000;
  expect(await getHolders()).toMatchObject({ tokens: [{ tokenId: "0", holder: toAddress("1") }] });
});
