/**
 * Watches whether the wallet can pay. Changes of leader depend on it, and nothing else shows that it is running out of
 * money. As the balance falls, the node first warns and stops apps' anchors, and then stops all anchors, so that the rest
 * pays for elections.
 *
 * One time, `nextCheckMs`, decides when the balance is fetched. Each check sets it, to five minutes later if there is no
 * warning. A transaction or a waiting cluster can only bring it forward.
 *
 * Nothing here matters for safety, so the balance needs no quorum of the endpoints.
 */
import type { MemberId } from "../../consensus/state/ids.ts";
import { chooseWaitPauseMs } from "../../runtime/lib/waitPause.ts";
import type { Log, Transaction } from "../../runtime/ports.ts";
import type { Endpoints } from "../endpoints/failover.ts";
import { hexWei, parseResult, RpcRefusal } from "../endpoints/rpc.ts";
import { ChainError } from "../errors.ts";
import type { Fees } from "../signed/envelope.ts";
import { fetchDataFee, noDataFee } from "./dataFee.ts";
import { assumedStateCosts, measureStateCosts } from "./stateCosts.ts";

export type Funds = {
  /** In the chain's native currency; null if not known yet. */
  balance(): number | null;
  /** How often the balance has grown. */
  depositCount(): number;
  /** How many changes of leader the wallet can pay for at current prices; null if not known yet. */
  affordableLeaderChanges(): number | null;
  /** At current prices; true if they or the balance are not known yet. */
  canPayForColdStart(memberCount: number): boolean;
  /** Whether anchors for apps' calls may be sent. They stop where the warning of a low balance begins. */
  canPayForApps(): boolean;
  /** Whether any anchor may be sent. The rest of the balance is kept for elections. */
  canPayForAnchor(): boolean;
  /** The factor for gas budgets on this chain; 1 until it has been measured. @see StateCosts */
  storageFactor(): bigint;
  /** Why the last transaction failed, or why transactions will soon fail; null if there is no problem. */
  problem(): string | null;
  /** The last transactions since this node's start, newest first. */
  recentTransactions(): readonly Transaction[];
  recordTransaction(transaction: Transaction): void;
  /** Call this with the reason when a transaction failed, or with null when it was mined. */
  recordFailure(reason: string | null): void;
  /** Keeps the last failure from expiring. Call this when its transaction is still needed, but is not tried. */
  prolongFailure(): void;
  /** Call this with the reason when a transaction offers less than the current price, or else with null. */
  recordFeeCap(reason: string | null): void;
  /** Call this whenever the chain is read. It fetches the balance only if the check interval has passed. */
  checkBalance(): Promise<void>;
  /** Like `checkBalance`, but with a much shorter interval. Call this while the cluster waits for a transaction. */
  refreshBalance(): Promise<void>;
};

type FundsState = {
  /** In wei. This and `affordableChanges` are null until a check has succeeded. */
  balance: bigint | null;
  affordableChanges: bigint | null;
  depositCount: number;
  /** Transactions whose cost `balance` does not show yet. */
  sentSinceCheck: bigint;
  recent: readonly Transaction[];

  lowBalanceWarning: string | null;
  /** This and `feeCapWarning` are cleared by the first check that comes `recheckMs` after `lastRecordedMs`. */
  lastFailure: string | null;
  feeCapWarning: string | null;
  lastRecordedMs: number;

  lastCheckMs: number;
  nextCheckMs: number;
  /** The last check without a warning. The pause between checks grows with the time since then. */
  lastHealthyMs: number;
  /** The first and the last call in the current series of calls to `refreshBalance`. */
  waitingSinceMs: number;
  lastRefreshMs: number;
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
/** Their calldata, for a rollup's data fee. */
const leaderChangeBytes = 600;
const coldStartBytes = { base: 200, perMember: 32 } as const;
const leaderChangesMin = 10n;
const reservedLeaderChanges = 2n;
/** An anchor costs less than half of what is budgeted for a change of leader. */
const anchorsPerLeaderChange = 2n;
const recentMax = 100;
const checkEveryMs = 300_000;
const checkSoonMs = 5_000;
const refreshEveryMs = 2_000;
/**
 * The shorter check interval while there is a problem, so that an operator who funds the wallet soon sees the effect.
 */
const recheckMs = 30_000;
/** Prices take more calls than the balance. While the balance stays the same, they are read after this many checks, or this time. */
const pricesEvery = { checks: 15, ms: 1_800_000 } as const;
const spikeFactor = 2n;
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
  const prices = trackPrices(endpoints, currentFees);
  const { estimateCost } = prices;
  const state: FundsState = {
    balance: null,
    affordableChanges: null,
    depositCount: 0,
    sentSinceCheck: 0n,
    recent: [],
    lowBalanceWarning: null,
    lastFailure: null,
    feeCapWarning: null,
    lastRecordedMs: 0,
    lastCheckMs: Number.NEGATIVE_INFINITY,
    nextCheckMs: 0,
    lastHealthyMs: performance.now(),
    waitingSinceMs: 0,
    lastRefreshMs: Number.NEGATIVE_INFINITY,
  };

  async function checkBalance(): Promise<void> {
    const nowMs = performance.now();
    if (nowMs < state.nextCheckMs) return;
    state.lastCheckMs = nowMs;
    // Clear old warnings. Transactions that are still needed are retried, and would report their failure again.
    if (nowMs - state.lastRecordedMs >= recheckMs) {
      state.lastFailure = null;
      state.feeCapWarning = null;
    }
    const isHealthy = listWarnings(state).length === 0;
    if (isHealthy) state.lastHealthyMs = nowMs;
    state.nextCheckMs =
      nowMs +
      (isHealthy ? checkEveryMs : chooseWaitPauseMs(nowMs - state.lastHealthyMs, recheckMs));
    try {
      const current = await fetchBalance(endpoints, wallet, state.balance);
      if (current !== state.balance || prices.countCheck(isHealthy) === "due")
        await prices.update(isHealthy);
      if (state.balance !== null && current > state.balance) {
        state.depositCount += 1;
        // The last transaction may have failed for lack of these funds. If not, its retry reports the failure again.
        state.lastFailure = null;
      }
      state.balance = current;
      state.sentSinceCheck = 0n;
      // The added wei avoids a division by zero where gas is free.
      state.affordableChanges = current / (estimateCost(leaderChangeGas, leaderChangeBytes) + 1n);
      updateWarning(state, describeLowBalance(wallet, state.affordableChanges), log);
    } catch (error) {
      // The next check may succeed. An unreachable chain is reported elsewhere.
      if (!(error instanceof ChainError || error instanceof RpcRefusal)) throw error;
    }
  }

  function refreshBalance(): Promise<void> {
    const nowMs = performance.now();
    if (nowMs - state.lastRefreshMs > checkEveryMs) state.waitingSinceMs = nowMs;
    state.lastRefreshMs = nowMs;
    const pauseMs = chooseWaitPauseMs(nowMs - state.waitingSinceMs, refreshEveryMs);
    state.nextCheckMs = Math.min(state.nextCheckMs, state.lastCheckMs + pauseMs);
    return checkBalance();
  }

  function canPayForColdStart(memberCount: number): boolean {
    const gas = coldStartBaseGas + coldStartGasPerMember * BigInt(memberCount);
    const bytes = coldStartBytes.base + coldStartBytes.perMember * memberCount;
    // `costMax` caps the price of gas, but a transaction cannot cap its data fee.
    const cappedCost = costMax + estimateCost(0n, bytes);
    const { balance } = state;
    return balance === null || balance >= estimateCost(gas, bytes) || balance >= cappedCost;
  }

  return {
    checkBalance,
    refreshBalance,
    canPayForColdStart,
    canPayForAnchor: () => leavesReserve(state.affordableChanges, state.sentSinceCheck + 1n),
    canPayForApps: () => state.lowBalanceWarning === null,
    storageFactor: prices.storageFactor,
    depositCount: () => state.depositCount,
    balance: () => inCoins(state.balance),
    affordableLeaderChanges: () =>
      state.affordableChanges === null ? null : Number(state.affordableChanges),
    problem: () => listWarnings(state).join("; ") || null,
    recentTransactions: () => state.recent,
    recordTransaction(transaction) {
      if (transaction.hash !== null) state.sentSinceCheck += 1n;
      state.recent = [transaction, ...state.recent].slice(0, recentMax);
    },
    recordFailure(reason) {
      state.lastFailure = reason;
      state.lastRecordedMs = performance.now();
      // The transaction has cost gas, or the balance was too low, so check the balance soon. Wait a little first,
      // because the calls that follow a transaction are more urgent.
      state.nextCheckMs = Math.min(state.nextCheckMs, state.lastRecordedMs + checkSoonMs);
    },
    prolongFailure() {
      state.lastRecordedMs = performance.now();
    },
    recordFeeCap(reason) {
      if (reason !== null && state.feeCapWarning === null) log.warn({}, reason);
      state.feeCapWarning = reason;
      state.lastRecordedMs = performance.now();
    },
  };
}

function updateWarning(state: FundsState, warning: string | null, log: Log): void {
  const wasLow = state.lowBalanceWarning !== null;
  const balance = inCoins(state.balance);
  state.lowBalanceWarning = warning;
  if (warning !== null && !wasLow) log.warn({ balance }, warning);
  if (warning === null && wasLow)
    log.info({ event: "resolved", balance }, "the wallet has enough funds again");
}

function listWarnings(state: FundsState): readonly string[] {
  const warnings = [state.lastFailure, state.feeCapWarning, state.lowBalanceWarning];
  return warnings.filter((warning) => warning !== null);
}

/** Whether the wallet could pay for this many anchors, and still for `reservedLeaderChanges`. */
function leavesReserve(affordableChanges: bigint | null, anchors: bigint): boolean {
  if (affordableChanges === null) return true;
  return anchors <= (affordableChanges - reservedLeaderChanges) * anchorsPerLeaderChange;
}

function describeLowBalance(wallet: MemberId, leaderChanges: bigint): string | null {
  if (leaderChanges >= leaderChangesMin) return null;
  return `the wallet ${wallet} can pay for ${leaderChanges} more changes of leader at current prices: add funds to it`;
}

/** The endpoints take turns, and a second one must confirm a change. So one that is stuck neither hides nor fakes a deposit. */
async function fetchBalance(
  endpoints: Endpoints,
  wallet: MemberId,
  known: bigint | null,
): Promise<bigint> {
  async function askNext(): Promise<bigint> {
    const method = "eth_getBalance";
    const response = await endpoints.call(method, [wallet, "latest"]);
    endpoints.rotate();
    return BigInt(parseResult(hexWei, response, method));
  }
  const first = await askNext();
  if (known === null || first === known || first === (await askNext())) return first;
  const third = await askNext();
  // Otherwise the next check would begin with the same one of three endpoints.
  endpoints.rotate();
  return third;
}

function trackPrices(endpoints: Endpoints, currentFees: () => Promise<Fees>) {
  const storage = trackStorageFactor(endpoints);
  let last = { feePerGas: 0n, dataFee: noDataFee, atMs: 0, checks: 0 };
  let lowestFee: bigint | null = null;
  return {
    storageFactor: storage.factor,
    estimateCost: (gas: bigint, dataBytes: number) =>
      gas * storage.factor() * last.feePerGas + last.dataFee(dataBytes),
    countCheck(isHealthy: boolean): "due" | "recent" {
      // A spike in fees may have caused the warning, which stops apps' anchors. Read prices each time to notice its end.
      if (!isHealthy && last.feePerGas > spikeFactor * (lowestFee ?? 0n)) return "due";
      last.checks += 1;
      const isOld = performance.now() - last.atMs >= pricesEvery.ms;
      return isOld || last.checks >= pricesEvery.checks ? "due" : "recent";
    },
    async update(isHealthy: boolean): Promise<void> {
      const [{ maxFeePerGas }, dataFee] = await Promise.all([
        currentFees(),
        fetchDataFee(endpoints).catch(() => last.dataFee),
        storage.update(isHealthy),
      ]);
      if (lowestFee === null || maxFeePerGas < lowestFee) lowestFee = maxFeePerGas;
      last = { feePerGas: maxFeePerGas, dataFee, atMs: performance.now(), checks: 0 };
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
