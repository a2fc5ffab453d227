/** When a worker settles its earnings, with a fake market and a fake chain. */
import { expect, test, vi } from "vitest";
import type { Endpoint } from "../../../../../node/src/chain/endpoints/rpc.ts";
import {
  type EarningsContext,
  settleEarnings,
} from "../../../../../scripts/optional/jobs/worker/earnings.ts";
import type { Market } from "../../../../../scripts/optional/jobs/worker/market.ts";

const worker = `0x${"a1".repeat(20)}`;
const price = 10n ** 9n;
const cost = 250_000n * price;
const job = {
  id: "c5",
  status: "confirmed",
  isHalved: false,
  worker,
  reward: `${10n ** 18n}`,
  token: null,
  chain: { book: `0x${"b0".repeat(20)}` },
};

/** @param version the version that the contract reports */
async function settleAndCollectReports(
  overrides: object,
  balance = 0n,
  version = `0x${"2".padStart(64, "0")}`,
): Promise<readonly string[]> {
  const reports: string[] = [];
  const market = {
    address: worker,
    call: async (route: string) => {
      if (route === "GET /api/v1/jobs") return [{ ...job, ...overrides }];
      throw new Error("it was asked to settle it");
    },
  } as unknown as Market;
  const rpc = {
    call: async (method: string) => {
      if (method === "eth_gasPrice") return `0x${price.toString(16)}`;
      if (method === "eth_call") return version;
      return method === "eth_accounts" ? [] : "0x0";
    },
  } as unknown as Endpoint;
  const account = {
    address: worker,
    balance: async () => balance,
    send: async () => ({ logs: [] }),
  };
  const log = (sentence: string) => reports.push(sentence);
  await settleEarnings({ market, rpc, account, log }, AbortSignal.abort());
  return reports;
}

test("a worker settles the jobs that it is owed a reward for, or reports why it cannot", async () => {
  expect(await settleAndCollectReports({}, cost)).toEqual([
    "c5: not settled yet: it was asked to settle it",
  ]);
  expect(await settleAndCollectReports({ status: "failed", isHalved: true }, cost)).toHaveLength(1);
  expect(await settleAndCollectReports({ status: "failed", isHalved: true }, cost, "0x")).toEqual([
    'c5: its contract cannot split a reward, and refunds the creator; anyone can settle it, by "job settle c5"',
  ]);
  expect(await settleAndCollectReports({}, cost - 1n)).toEqual([
    `c5: ${worker} needs 0.00025 coins to settle it; anyone can settle it, by "job settle c5"`,
  ]);
  expect(await settleAndCollectReports({ reward: "1" }, cost)).toEqual([
    'c5: settling it would cost more than the reward; anyone can settle it, by "job settle c5"',
  ]);
});

test("a worker that stops does not ask an unreachable cluster a second time", async () => {
  const ending = new AbortController();
  const call = vi.fn(async () => {
    ending.abort();
    throw new Error("no member responds");
  });
  const context = { market: { call }, log: vi.fn() } as unknown as EarningsContext;
  await settleEarnings(context, ending.signal);
  expect(call).toHaveBeenCalledOnce();
});

test("a worker does not settle jobs that it did not earn", async () => {
  expect(await settleAndCollectReports({ worker: `0x${"b0".repeat(20)}` }, cost)).toEqual([]);
  expect(await settleAndCollectReports({ status: "failed" }, cost)).toEqual([]);
  expect(await settleAndCollectReports({ chain: null }, cost)).toEqual([]);
});
