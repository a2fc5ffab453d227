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
import { assumedStateCosts, measureStateCosts } from "./stateCosts.ts";

export type Funds = {
  /** In the chain's native currency; null if not known yet. */
  balance(): number | null;
  /** How many changes of leader the wallet can pay for at current prices; null if not known yet. */
  affordableLeaderChanges(): number | null;
  /** At current prices; true if they or the balance are not known yet. */
  canPayForColdStart(memberCount: number): boolean;
  /** The factor for gas budgets on this chain; 1 until it has been measured. @see StateCosts */
  storageFactor(): bigint;
  /** Why the last transaction failed, or why transactions will soon fail; null if there is no problem. */
  problem(): string | null;
  /** The last transactions since this node's start, newest first. */
  recentTransactions(): readonly Transaction[];
  recordTransaction(transaction: Transaction): void;
  /** Call this with the reason when a transaction failed, or with null when it was mined. */
  recordFailure(reason: string | null): void;
  /** Call this with the reason when a transaction offers less than the current price, or else with null. */
  recordFeeCap(reason: string | null): void;
  /** Call this whenever the chain is read. It fetches the balance only if the check interval has passed. */
  checkBalance(): Promise<void>;
  /** Like `checkBalance`, but with a much shorter interval. Call this while the cluster waits for a transaction. */
  refreshBalance(): Promise<void>;
};

/**
 * The gas to submit a certificate in a small roster, including the reserve that is added to each transaction. This and
 * the following budgets are multiplied by the chain's storage factor.
 */
const leaderChangeGas = 250_000n;
/**
 * The gas limit of a cold start, rounded up, with the same reserve. The chain refuses a transaction unless the wallet
 * could pay for its whole limit.
 */
const coldStartBaseGas = 200_000n;
const coldStartGasPerMember = 9_000n;
const leaderChangesMin = 10n;
const recentMax = 100;
const checkEveryMs = 300_000;
const checkSoonMs = 5_000;
const refreshEveryMs = 2_000;
/**
 * The shorter check interval while there is a problem, so that an operator who funds the wallet soon sees the effect.
 */
const recheckMs = 30_000;
/** The costs of state change only with a hard fork. */
const measureEveryMs = 6 * 3_600_000;

export function watchFunds(options: {
  readonly endpoints: Endpoints;
  readonly wallet: MemberId;
  readonly currentFees: () => Promise<Fees>;
  /** Maximum cost of a transaction, in wei. */
  readonly costMax: bigint;
  readonly log: Log;
}): Funds {
  const { endpoints, wallet, currentFees, costMax, log } = options;
  const storage = trackStorageFactor(endpoints);
  let balance: bigint | null = null;
  let feePerGas = 0n;
  let lastCheckMs = Number.NEGATIVE_INFINITY;
  let nextCheckMs = 0;
  let affordableChanges: bigint | null = null;
  let lowBalanceWarning: string | null = null;
  let lastFailure: string | null = null;
  let feeCapWarning: string | null = null;
  let lastRecordedMs = 0;
  let recent: readonly Transaction[] = [];

  async function checkBalance(): Promise<void> {
    const nowMs = performance.now();
    if (nowMs < nextCheckMs) return;
    lastCheckMs = nowMs;
    // Clear old warnings. Transactions that are still needed are retried, and would report their failure again.
    if (nowMs - lastRecordedMs >= recheckMs) [lastFailure, feeCapWarning] = [null, null];
    const isHealthy = lowBalanceWarning === null && lastFailure === null && feeCapWarning === null;
    nextCheckMs = nowMs + (isHealthy ? checkEveryMs : recheckMs);
    try {
      const method = "eth_getBalance";
      const [response, fees] = await Promise.all([
        endpoints.call(method, [wallet, "latest"]),
        currentFees(),
        storage.update(isHealthy),
      ]);
      const previousBalance = balance;
      balance = BigInt(parseResult(hexWei, response, method));
      // The last transaction may have failed for lack of these funds. If not, its retry reports the failure again.
      if (previousBalance !== null && balance > previousBalance) lastFailure = null;
      feePerGas = fees.maxFeePerGas;
      updateWarning(balance / (leaderChangeGas * storage.factor() * fees.maxFeePerGas + 1n));
    } catch (error) {
      // The next check may succeed. An unreachable chain is reported elsewhere.
      if (!(error instanceof ChainError || error instanceof RpcRefusal)) throw error;
    }
  }

  function refreshBalance(): Promise<void> {
    nextCheckMs = Math.min(nextCheckMs, lastCheckMs + refreshEveryMs);
    return checkBalance();
  }

  function canPayForColdStart(memberCount: number): boolean {
    const gas = coldStartBaseGas + coldStartGasPerMember * BigInt(memberCount);
    const cost = gas * storage.factor() * feePerGas;
    return balance === null || balance >= cost || balance >= costMax;
  }

  function updateWarning(leaderChanges: bigint): void {
    affordableChanges = leaderChanges;
    const wasLow = lowBalanceWarning !== null;
    const isLow = leaderChanges < leaderChangesMin;
    lowBalanceWarning = isLow
      ? `the wallet ${wallet} can pay for ${leaderChanges} more changes of leader at current prices: add funds to it`
      : null;
    if (lowBalanceWarning !== null && !wasLow)
      log.warn({ balance: inCoins(balance) }, lowBalanceWarning);
    if (wasLow && !isLow)
      log.info(
        { event: "resolved", balance: inCoins(balance) },
        "the wallet has enough funds again",
      );
  }

  return {
    checkBalance,
    refreshBalance,
    canPayForColdStart,
    storageFactor: storage.factor,
    balance: () => inCoins(balance),
    affordableLeaderChanges: () => (affordableChanges === null ? null : Number(affordableChanges)),
    problem: () =>
      [lastFailure, feeCapWarning, lowBalanceWarning]
        .filter((warning) => warning !== null)
        .join("; ") || null,
    recentTransactions: () => recent,
    recordTransaction(transaction) {
      recent = [transaction, ...recent].slice(0, recentMax);
    },
    recordFailure(reason) {
      lastFailure = reason;
      lastRecordedMs = performance.now();
      // The transaction has cost gas, or the balance was too low, so check the balance soon. Wait a little first,
      // because the calls that follow a transaction are more urgent.
      nextCheckMs = Math.min(nextCheckMs, lastRecordedMs + checkSoonMs);
    },
    recordFeeCap(reason) {
      if (reason !== null && feeCapWarning === null) log.warn({}, reason);
      feeCapWarning = reason;
      lastRecordedMs = performance.now();
    },
  };
}

function trackStorageFactor(endpoints: Endpoints) {
  let costs = assumedStateCosts;
  let lastAttemptMs = Number.NEGATIVE_INFINITY;
  let isMeasured = false;
  return {
    factor: () => costs.storageFactor,
    /** Measures more often while the wallet has a problem, because a wrong factor may be its cause. */
    async update(isHealthy: boolean): Promise<void> {
      const intervalMs = isMeasured && isHealthy ? measureEveryMs : checkEveryMs;
      if (performance.now() - lastAttemptMs < intervalMs) return;
      lastAttemptMs = performance.now();
      const measured = await measureStateCosts(endpoints);
      isMeasured = measured !== null;
      costs = measured ?? costs;
    },
  };
}

function inCoins(wei: bigint | null): number | null {
  return wei === null ? null : Number(wei) / 1e18;
}
