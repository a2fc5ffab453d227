import { expect, onTestFinished, test, vi } from "vitest";
import { watchFunds } from "../../../../node/src/chain/wallet/funds.ts";
import { memberId } from "../../../../node/src/consensus/state/ids.ts";
import { recordingLog } from "../../../support/recorders.ts";

test("a wallet failure is reported until no further failure has occurred for half a minute", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const funds = watchFunds({
    endpoints: { call: async () => `0x${(10n ** 18n).toString(16)}`, rotate: () => undefined },
    wallet: memberId(`0x${"3c".repeat(20)}`),
    currentFees: async () => ({ maxFeePerGas: 10n ** 9n, maxPriorityFeePerGas: 1n }),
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
