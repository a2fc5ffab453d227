import { expect, onTestFinished, test, vi } from "vitest";
import { watchFunds } from "../../../../node/src/chain/wallet/funds.ts";
import { memberId } from "../../../../node/src/consensus/state/ids.ts";
import { recordingLog } from "../../../support/recorders.ts";
import { estimateWithEip8037 } from "../../../support/stateCosts.ts";

test("a wallet failure is reported until no further failure has occurred for half a minute", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const funds = watchFunds({
    endpoints: {
      call: async (method) => (method === "eth_call" ? "0x" : `0x${(10n ** 18n).toString(16)}`),
      rotate: () => undefined,
    },
    wallet: memberId(`0x${"3c".repeat(20)}`),
    currentFees: async () => ({ maxFeePerGas: 10n ** 9n, maxPriorityFeePerGas: 1n }),
    costMax: 10n ** 17n,
    log: recordingLog().log,
  });
  await funds.checkBalance();
  expect([funds.balance(), funds.problem()]).toEqual([1, null]);
  funds.recordFailure("nobody takes it");
  funds.recordFeeCap("it is dear");
  await funds.checkBalance();
  vi.advanceTimersByTime(29_000);
  await funds.checkBalance();
  expect(funds.problem()).toBe("nobody takes it; it is dear");
  vi.advanceTimersByTime(31_000);
  await funds.checkBalance();
  expect(funds.problem()).toBeNull();
});

/** Gas costs one gwei by default. */
function watchWallet(
  wallet: { gwei: bigint; hasEip8037?: boolean; dataFee?: string; gweiPerGas?: bigint },
  costMax = 10n ** 17n,
) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  return watchFunds({
    endpoints: {
      call: async (method, params) =>
        (method === "eth_call" ? (wallet.dataFee ?? "0x") : undefined) ??
        (wallet.hasEip8037 ? estimateWithEip8037(method, params) : undefined) ??
        `0x${(wallet.gwei * 10n ** 9n).toString(16)}`,
      rotate: () => undefined,
    },
    wallet: memberId(`0x${"3c".repeat(20)}`),
    currentFees: async () => ({
      maxFeePerGas: (wallet.gweiPerGas ?? 1n) * 10n ** 9n,
      maxPriorityFeePerGas: 1n,
    }),
    costMax,
    log: recordingLog().log,
  });
}

test("a cold start of more members needs more funds, and an unknown balance counts as enough", async () => {
  const funds = watchWallet({ gwei: 300_000n });
  expect(funds.canPayForColdStart(21)).toBe(true);
  await funds.checkBalance();
  expect([3, 21].map(funds.canPayForColdStart)).toEqual([true, false]);
});

test("the budgets include a rollup's data fee", async () => {
  // A thousand bytes cost 500,000 gwei.
  const funds = watchWallet({ gwei: 3_500_000n, dataFee: `0x${(5n * 10n ** 14n).toString(16)}` });
  await funds.checkBalance();
  expect([funds.affordableLeaderChanges(), funds.canPayForColdStart(100)]).toEqual([3, false]);
});

test("the budgets follow a hard fork that makes storage more expensive", async () => {
  const wallet = { gwei: 3_000_000n, hasEip8037: false };
  const funds = watchWallet(wallet);
  await funds.checkBalance();
  expect([funds.affordableLeaderChanges(), funds.canPayForColdStart(100)]).toEqual([11, true]);
  wallet.hasEip8037 = true;
  vi.advanceTimersByTime(6 * 3_600_000);
  await funds.checkBalance();
  expect([funds.affordableLeaderChanges(), funds.canPayForColdStart(100)]).toEqual([2, false]);
});

test("a wallet that holds the maximum cost of a transaction can pay for any cold start", async () => {
  const funds = watchWallet({ gwei: 1_000n }, 1_000n * 10n ** 9n);
  await funds.checkBalance();
  expect(funds.canPayForColdStart(100)).toBe(true);
});

test("a refresh notices new funds, but fetches the balance at most every two seconds", async () => {
  const wallet = { gwei: 0n };
  const funds = watchWallet(wallet);
  await funds.checkBalance();
  wallet.gwei = 10n ** 9n;
  vi.advanceTimersByTime(1_999);
  await funds.refreshBalance();
  expect(funds.canPayForColdStart(3)).toBe(false);
  vi.advanceTimersByTime(1);
  await funds.refreshBalance();
  expect(funds.canPayForColdStart(3)).toBe(true);
});

test("a failure is no longer reported once the wallet has been funded", async () => {
  const wallet = { gwei: 0n };
  const funds = watchWallet(wallet);
  await funds.checkBalance();
  funds.recordFailure("insufficient funds");
  wallet.gwei = 10n ** 9n;
  vi.advanceTimersByTime(5_000);
  await funds.checkBalance();
  expect(funds.problem()).toBeNull();
});

test.each([0, 1, 2])("a deposit counts once, although endpoint %i is stuck", async (stuck) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let [position, balance] = [0, "0x0"];
  const funds = watchFunds({
    endpoints: {
      call: async (method) =>
        method !== "eth_getBalance" ? "0x" : position === stuck ? "0x0" : balance,
      rotate() {
        position = (position + 1) % 3;
      },
    },
    wallet: memberId(`0x${"3c".repeat(20)}`),
    currentFees: async () => ({ maxFeePerGas: 10n ** 9n, maxPriorityFeePerGas: 1n }),
    costMax: 10n ** 17n,
    log: recordingLog().log,
  });
  for (let check = 0; check < 9; check += 1) {
    await funds.checkBalance();
    if (check >= 2) expect([funds.balance(), funds.depositCount()]).toEqual([1, 1]);
    balance = `0x${(10n ** 18n).toString(16)}`;
    vi.advanceTimersByTime(300_000);
  }
});

test("apps' anchors stop with the warning, and all anchors before the reserve, even between two checks", async () => {
  const funds = watchWallet({ gwei: 1_100_000n });
  expect([funds.canPayForApps(), funds.canPayForAnchor()]).toEqual([true, true]);
  await funds.checkBalance();
  expect([funds.affordableLeaderChanges(), funds.canPayForApps()]).toEqual([4, false]);
  for (let sent = 0; sent < 4; sent += 1) {
    expect(funds.canPayForAnchor()).toBe(true);
    funds.recordTransaction({ call: "anchor", outcome: "mined", hash: "0x01", endedMs: 0 });
  }
  expect(funds.canPayForAnchor()).toBe(false);
});

test("apps' anchors go on at the first check after a spike of the gas price", async () => {
  const wallet = { gwei: 5_000_000n, gweiPerGas: 1n };
  const funds = watchWallet(wallet);
  const canPay = [];
  for (const [gweiPerGas, pauseMs] of [
    [1n, 0],
    [40n, 1_800_000],
    [1n, 2_000],
  ] as const) {
    wallet.gweiPerGas = gweiPerGas;
    vi.advanceTimersByTime(pauseMs);
    await funds.refreshBalance();
    canPay.push(funds.canPayForApps());
  }
  expect(canPay).toEqual([true, false, true]);
});
