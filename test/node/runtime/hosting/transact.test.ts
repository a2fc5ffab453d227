import { expect, test, vi } from "vitest";
import { isSignedBy, signTransaction } from "../../../../node/src/chain/signed/envelope.ts";
import { service } from "../../../../node/src/framework/service.ts";
import type { SharedWallet } from "../../../../node/src/runtime/hosting/sharedWallet.ts";
import { createTransact } from "../../../../node/src/runtime/hosting/transact.ts";
import { currentMoment, emptyStore } from "../../../../node/src/store/store.ts";
import { createWallet } from "../../../../node/src/tee/own/wallet.ts";

const to = `0x${"7a".repeat(20)}` as const;

test("a transaction that the former wallet signed is replaced only by that wallet", async () => {
  const keys = [1, 2].map((byte) => createWallet(new Uint8Array(32).fill(byte)));
  const fees = { maxFeePerGas: 1n, maxPriorityFeePerGas: 1n };
  const unsigned = { chainId: 1, to, data: "0x", gas: 21_000n, nonce: 7, fees } as const;
  const [former, wallet] = keys.map((key): SharedWallet => {
    const signed = {
      ...signTransaction(key, unsigned),
      nonce: 7,
      maxFeePerGas: "1",
      maxPriorityFeePerGas: "1",
    };
    return {
      address: key.address,
      chain: null,
      readAccount: async () => ({ balance: 10n ** 18n, minedCount: 7 }),
      sign: async () => signed,
      raiseFee: vi.fn(async () => signed),
      signEmpty: () => expect.unreachable(),
      confirmCount: () => expect.unreachable(),
      isDevelopmentChain: true,
      readFinal: () => expect.unreachable(),
      fillNonce: () => expect.unreachable(),
      send: async () => null,
      hasSigned: ({ raw }) => isSignedBy(key, raw),
      sendBalance: () => expect.unreachable(),
    };
  }) as [SharedWallet, SharedWallet];
  const recorded = [await former.sign({ to }, 0, [])];
  const store = emptyStore();
  const transact = createTransact({
    replicated: () => ({ read: (read) => read(store, currentMoment(store), () => null) }),
    executeRequest: async () => ({
      result: `200${JSON.stringify({ signed: recorded, isGivenUp: false })}`,
    }),
    openWallets: async () => ({ wallet, generation: 1, listFormer: async () => [former] }),
    wallMs: () => 0,
    log: { warn: () => undefined },
  });
  const attempt = transact(service("payer", {}), { id: "1", nth: 1 }, { to });
  await expect(attempt).rejects.toThrow(/the next attempt offers a higher fee/);
  expect(former.raiseFee).toHaveBeenCalledOnce();
  expect(wallet.raiseFee).not.toHaveBeenCalled();
});
