/**
 * Watches whether the wallet can pay. Changes of leader depend on it, and nothing else shows that it is running out of
 * money.
 *
 * Nothing here matters for safety, so the response of a single endpoint is enough for a warning.
 */
import type { MemberId } from "../../consensus/state/ids.ts";
import type { Log, Transaction } from "../../runtime/ports.ts";
import type { Endpoints } from "../endpoints/failover.ts";
import { hexWei, parseResult, RpcRefusal } from "../endpoints/rpc.ts";
import { ChainError } from "../errors.ts";
import type { Fees } from "../signed/envelope.ts";

export type Funds = {
  /** In the chain's coin; null if not known yet. */
  balance(): number | null;
  /** How many changes of leader the wallet can pay for at current prices; null if not known yet. */
  leaderChanges(): number | null;
  /** Why transactions fail, as one just did, or soon will; null if they should not. */
  problem(): string | null;
  /** The last transactions since this node's start, newest first. */
  recent(): readonly Transaction[];
  recordTransaction(transaction: Transaction): void;
  /** Call this with the reason when a transaction failed, or with null when it was mined. */
  recordFailure(reason: string | null): void;
  /** Call this with the reason when a transaction offers less than the current price, or else with null. */
  recordFeeCap(reason: string | null): void;
  /** Call this whenever the chain is read. It checks the balance when it is due. */
  checkBalance(): Promise<void>;
};

/** The gas for a certificate in a small roster, with the reserve that a transaction adds. */
const leaderChangeGas = 250_000n;
const leaderChangesMin = 10n;
const recentMax = 100;
const checkEveryMs = 300_000;
const checkSoonMs = 5_000;
/** While something is wrong, so that whoever sends money soon sees that it helped. */
const recheckMs = 30_000;

export function watchFunds(options: {
  readonly endpoints: Endpoints;
  readonly wallet: MemberId;
  readonly currentFees: () => Promise<Fees>;
  readonly log: Log;
}): Funds {
  const { endpoints, wallet, currentFees, log } = options;
  let balance: bigint | null = null;
  let dueMs = 0;
  let affordableChanges: bigint | null = null;
  let lowBalanceWarning: string | null = null;
  let lastFailure: string | null = null;
  let feeCapWarning: string | null = null;
  let recordedMs = 0;
  let recent: readonly Transaction[] = [];

  async function checkBalance(): Promise<void> {
    const nowMs = performance.now();
    if (nowMs < dueMs) return;
    // Transactions that are still needed are tried again, and would report their failure again.
    if (nowMs - recordedMs >= recheckMs) [lastFailure, feeCapWarning] = [null, null];
    const isHealthy = lowBalanceWarning === null && lastFailure === null && feeCapWarning === null;
    dueMs = nowMs + (isHealthy ? checkEveryMs : recheckMs);
    try {
      const method = "eth_getBalance";
      const [response, fees] = await Promise.all([
        endpoints.call(method, [wallet, "latest"]),
        currentFees(),
      ]);
      balance = BigInt(parseResult(hexWei, response, method));
      updateWarning(balance / (leaderChangeGas * fees.maxFeePerGas + 1n));
    } catch (error) {
      // The next check may succeed. Another part reports that the chain is unreachable.
      if (!(error instanceof ChainError || error instanceof RpcRefusal)) throw error;
    }
  }

  function updateWarning(leaderChanges: bigint): void {
    affordableChanges = leaderChanges;
    const wasLow = lowBalanceWarning !== null;
    const isLow = leaderChanges < leaderChangesMin;
    lowBalanceWarning = isLow
      ? `the wallet ${wallet} pays for ${leaderChanges} more changes of leader at present prices: send it money`
      : null;
    if (lowBalanceWarning !== null && !wasLow)
      log.warn({ balance: inCoins(balance) }, lowBalanceWarning);
    if (wasLow && !isLow) log.info({ balance: inCoins(balance) }, "the wallet has money again");
  }

  return {
    checkBalance,
    balance: () => inCoins(balance),
    leaderChanges: () => (affordableChanges === null ? null : Number(affordableChanges)),
    problem: () =>
      [lastFailure, feeCapWarning, lowBalanceWarning].filter((one) => one !== null).join("; ") ||
      null,
    recent: () => recent,
    recordTransaction(transaction) {
      recent = [transaction, ...recent].slice(0, recentMax);
    },
    recordFailure(reason) {
      lastFailure = reason;
      recordedMs = performance.now();
      // It has cost something, or there was not enough money. Wait a little, because what follows is urgent.
      dueMs = Math.min(dueMs, recordedMs + checkSoonMs);
    },
    recordFeeCap(reason) {
      if (reason !== null && feeCapWarning === null) log.warn({}, reason);
      feeCapWarning = reason;
      recordedMs = performance.now();
    },
  };
}

function inCoins(wei: bigint | null): number | null {
  return wei === null ? null : Number(wei) / 1e18;
}
