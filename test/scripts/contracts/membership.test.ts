/** The search for unused tokens among thousands, on a fake contract. */
import * as AbiFunction from "ox/AbiFunction";
import * as AbiParameters from "ox/AbiParameters";
import { expect, test } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { membershipReader } from "../../../scripts/contracts/membership.ts";

const [holder, wallet, stranger] = ["0d", "a1", "5f"].map((digits) => `0x${digits.repeat(20)}`) as [
  ...[`0x${string}`, `0x${string}`, `0x${string}`],
];
const tokenCount = 5_000;
/** The functions' names by their selectors. */
const names = new Map(
  (
    [
      "VERSION",
      "recoveries",
      "totalMinted",
      "tokenFor",
      "ownerOf",
      "nodeWalletOf",
      "isRevoked",
    ] as const
  ).map((name) => {
    return [AbiFunction.getSelector(AbiFunction.fromAbi(membershipAbi, name)), name] as const;
  }),
) as ReadonlyMap<string, string>;

type Token = { readonly holder: string; readonly wallet: string; readonly revoked: boolean };
const lent: Token = { holder, wallet, revoked: false };
const spare: Token = { holder, wallet: holder, revoked: false };

/** A contract with these tokens. All others are lent. */
function createFakeContract(others: Readonly<Record<number, Token>>) {
  const seen = { calls: 0, atOnce: 0, atOnceMax: 0 };
  const getToken = (id: bigint) => others[Number(id)] ?? lent;
  const responses: Readonly<Record<string, (id: bigint) => readonly [string, unknown]>> = {
    totalMinted: () => ["uint256", BigInt(tokenCount)],
    tokenFor: () => {
      const serving = Object.entries(others).filter(([, token]) => !token.revoked);
      return ["uint256", BigInt(serving.find(([, token]) => token.wallet === holder)?.[0] ?? 0)];
    },
    ownerOf: (id) => ["address", getToken(id).holder],
    nodeWalletOf: (id) => ["address", getToken(id).wallet],
    isRevoked: (id) => ["bool", getToken(id).revoked],
  };
  const call: Endpoint["call"] = async (method, params) => {
    if (method === "eth_blockNumber") return "0x1";
    const [{ data }] = params as readonly [{ readonly data: `0x${string}` }];
    const name = names.get(data.slice(0, 10)) ?? "";
    // These come once, before any search.
    if (name === "VERSION") return AbiParameters.encode([{ type: "uint256" }], [2n]);
    if (name === "recoveries") return AbiParameters.encode([{ type: "uint256[]" }], [[]]);
    seen.calls += 1;
    seen.atOnce += 1;
    seen.atOnceMax = Math.max(seen.atOnceMax, seen.atOnce);
    await new Promise(setImmediate);
    seen.atOnce -= 1;
    const [type, value] = responses[name]?.(BigInt(`0x${data.slice(10) || "0"}`)) ?? [
      "bool",
      false,
    ];
    return AbiParameters.encode([{ type }], [value]);
  };
  return { seen, reader: membershipReader({ name: "made up", call }, `0x${"c0".repeat(20)}`) };
}

test("one RPC call finds that all of thousands of membership tokens are in use", async () => {
  const { reader, seen } = createFakeContract({});
  expect(await reader.spareTokens(holder, 1)).toEqual([]);
  expect(seen.calls).toBe(1);
});

test("the search for unused membership tokens stops at the needed count, and returns the newest ones in ascending order", async () => {
  const { reader, seen } = createFakeContract({ 7: spare, 4990: spare, 4995: spare });
  expect(await reader.spareTokens(holder, 2)).toEqual([4_990n, 4_995n]);
  expect(seen.calls).toBeLessThan(50);
});

test("the oldest of thousands of tokens is found with a bounded number of concurrent RPC calls", async () => {
  const { reader, seen } = createFakeContract({ 1: spare });
  expect(await reader.spareTokens(holder, 2)).toEqual([1n]);
  expect(seen.atOnceMax).toBeLessThanOrEqual(96);
});

test("revoked tokens and tokens of another holder do not count as unused", async () => {
  const { reader } = createFakeContract({
    10: { ...spare, revoked: true },
    11: { ...spare, holder: stranger },
    12: spare,
  });
  expect(await reader.spareTokens(holder, 3)).toEqual([12n]);
});
