/** The chain of an in-memory cluster, which accepts every transaction. */
import type { Outgoing } from "../framework/service.ts";
import type { SharedWallet } from "../runtime/hosting/sharedWallet.ts";

export function createChain() {
  const transactions: Outgoing[] = [];
  const waiting = new Map<string, Outgoing>();
  const price = { maxFeePerGas: "1", maxPriorityFeePerGas: "1" };
  const wallet: SharedWallet = {
    address: `0x${"5e".repeat(20)}`,
    chain: null,
    isDevelopmentChain: true,
    readAccount: async () => ({ balance: 2n ** 256n, minedCount: transactions.length }),
    confirmCount: async (recordedCount) => Math.max(recordedCount, transactions.length),
    async sign(outgoing, nonce) {
      const hash = `0x${nonce.toString(16).padStart(64, "0")}`;
      waiting.set(hash, outgoing);
      return { nonce, hash, raw: hash, ...price };
    },
    raiseFee: async (previous) => previous,
    readFinal: async ([signed]) => ({ hash: signed?.hash ?? "", block: 0, succeeded: true }),
    signEmpty: async () => null,
    fillNonce: async () => null,
    hasSigned: () => true,
    sendBalance: async () => undefined,
    async send([signed]) {
      const hash = signed?.hash ?? "";
      const outgoing = waiting.get(hash);
      if (outgoing !== undefined) transactions.push(outgoing);
      waiting.delete(hash);
      return { hash, block: transactions.length, succeeded: true };
    },
  };
  return { transactions, wallet };
}
