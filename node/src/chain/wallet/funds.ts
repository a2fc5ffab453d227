/**
 * Watches whether the wallet can pay. Changes of leader depend on it, and nothing else shows
 * that it is running out of money.
 *
 * Nothing here matters for safety, so the answer of a single endpoint is enough for a warning.
 */
import type { MemberId } from "../../consensus/state/ids.ts";
import type { Log, Transaction } from "../../runtime/ports.ts";
import type { Endpoints } from "../endpoints/failover.ts";
import { answerAs, hexWei, RpcRefusal } from "../endpoints/rpc.ts";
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
  noteEnded(transaction: Transaction): void;
  /** Call this with the reason when a transaction failed, or with null when it was mined. */
  noteFailure(reason: string | null): void;
  /** Call this with the reason when a transaction offers less than the current price, or else with null. */
  noteCeiling(reason: string | null): void;
  /** Call this whenever the chain is read. It checks the balance when it is due. */
  look(): Promise<void>;
};

/** The gas for a certificate in a small roster, with the reserve that a transaction adds. */
const leaderChangeGas = 250_000n;
const leaderChangesMin = 10n;
const recentMax = 100;
const lookEveryMs = 300_000;
const lookSoonMs = 5_000;
/** While something is wrong, so that whoever sends money soon sees that it helped. */
const lookAgainMs = 30_000;

export function watchFunds(options: {
  readonly endpoints: Endpoints;
  readonly wallet: MemberId;
  readonly currentFees: () => Promise<Fees>;
  readonly log: Log;
}): Funds {
  const { endpoints, wallet, currentFees, log } = options;
  let balance: bigint | null = null;
  let dueMs = 0;
  let pays: bigint | null = null;
  let low: string | null = null;
  let failed: string | null = null;
  let dear: string | null = null;
  let notedMs = 0;
  let recent: readonly Transaction[] = [];

  async function look(): Promise<void> {
    const nowMs = performance.now();
    if (nowMs < dueMs) return;
    // Transactions that are still needed are tried again, and would report their failure again.
    if (nowMs - notedMs >= lookAgainMs) [failed, dear] = [null, null];
    const isFine = low === null && failed === null && dear === null;
    dueMs = nowMs + (isFine ? lookEveryMs : lookAgainMs);
    try {
      const method = "eth_getBalance";
      const [answer, fees] = await Promise.all([
        endpoints.call(method, [wallet, "latest"]),
        currentFees(),
      ]);
      balance = BigInt(answerAs(hexWei, answer, method));
      judge(balance / (leaderChangeGas * fees.maxFeePerGas + 1n));
    } catch (error) {
      // The next check may succeed. Another part reports that the chain is away.
      if (!(error instanceof ChainError || error instanceof RpcRefusal)) throw error;
    }
  }

  function judge(leaderChanges: bigint): void {
    pays = leaderChanges;
    const wasLow = low !== null;
    const isLow = leaderChanges < leaderChangesMin;
    low = isLow
      ? `the wallet ${wallet} pays for ${leaderChanges} more changes of leader at present prices: send it money`
      : null;
    if (low !== null && !wasLow) log.warn({ balance: inCoins(balance) }, low);
    if (wasLow && !isLow) log.info({ balance: inCoins(balance) }, "the wallet has money again");
  }

  return {
    look,
    balance: () => inCoins(balance),
    leaderChanges: () => (pays === null ? null : Number(pays)),
    problem: () => [failed, dear, low].filter((one) => one !== null).join("; ") || null,
    recent: () => recent,
    noteEnded(transaction) {
      recent = [transaction, ...recent].slice(0, recentMax);
    },
    noteFailure(reason) {
      failed = reason;
      notedMs = performance.now();
      // It has cost something, or there was not enough money. Wait a little, because what follows is urgent.
      dueMs = Math.min(dueMs, notedMs + lookSoonMs);
    },
    noteCeiling(reason) {
      if (reason !== null && dear === null) log.warn({}, reason);
      dear = reason;
      notedMs = performance.now();
    },
  };
}

function inCoins(wei: bigint | null): number | null {
  return wei === null ? null : Number(wei) / 1e18;
}
