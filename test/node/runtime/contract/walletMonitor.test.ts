import { expect, test, vi } from "vitest";
import { createWalletMonitor } from "../../../../node/src/runtime/contract/walletMonitor.ts";
import { a, a2, b, b2, c } from "../../consensus/boots.ts";
import { createServingCluster } from "../../consensus/protocol/cluster.ts";

test("the replica is told once when its wallet can no longer pay, and once when it can again", () => {
  const cluster = createServingCluster([a, b, c]);
  const chain = { canPayForColdStart: vi.fn(() => true), refreshBalance: vi.fn() };
  const told: boolean[] = [];
  const { sweep } = createWalletMonitor(chain, {
    replica: () => cluster.replica(a),
    input(input) {
      if (input.kind === "balance-checked") told.push(input.cannotPay);
      cluster.take(a, input);
    },
  });
  for (const canPay of [true, false, false, true, true]) {
    chain.canPayForColdStart.mockReturnValue(canPay);
    sweep(null);
  }
  expect(told).toEqual([true, false]);
  expect(chain.canPayForColdStart).toHaveBeenLastCalledWith(3);
});

test("the balance is refreshed only while a cold start is needed", () => {
  const cluster = createServingCluster([a, b, c]);
  const chain = { canPayForColdStart: () => true, refreshBalance: vi.fn() };
  const { sweep } = createWalletMonitor(chain, {
    replica: () => cluster.replica(c),
    input: vi.fn(),
  });
  cluster.pass(500);
  sweep(null);
  expect(chain.refreshBalance).not.toHaveBeenCalled();
  const disks = [a, b].map(cluster.crash);
  for (const [at, one] of [a2, b2].entries()) cluster.start(one, disks[at]);
  cluster.pass(500);
  sweep(null);
  expect(chain.refreshBalance).toHaveBeenCalledOnce();
});
