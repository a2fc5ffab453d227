/**
 * Fills gaps in the nonces of a service's wallet with empty transactions. A gap opens when the chain loses a transaction
 * that the state lacks, and it blocks all later ones. A leader of 0.7.0 keeps no transactions, and a rollback loses some.
 *
 * Safety: only nonces below a recorded one are filled, and only if no recorded transaction has them. Recorded nonces only
 * grow, so no effect can get such a nonce later. That holds for any committed state, however old, and whatever the
 * endpoints report. So an empty transaction needs no log entry, and two leaders may both send one.
 */
import { listSigned, nextNonce } from "../../framework/sentTransactions.ts";
import { isRestoring } from "../../stateMachine/backup/progress.ts";
import type { Log } from "../ports.ts";
import type { Replicated } from "../state/replicated.ts";
import type { NonceGapError, ServiceWallets, SignedTransaction } from "./sharedWallet.ts";

export type GapFillerOptions = {
  readonly replicated: () => Pick<Replicated, "read">;
  /** Milliseconds since the Unix epoch. */
  readonly wallMs: () => number;
  readonly log: Pick<Log, "warn">;
};

/** In this time, endpoints can catch up, and the chain can mine the lost transaction again. */
const patienceMs = 30_000;
/** A transaction that waits in the gap for this long offers too little. One at the present price then replaces it. */
const replaceAfterMs = 600_000;
/** Ethereum nodes keep at least this many pending transactions of one account. */
const filledAtOnceMax = 16;

export function createGapFiller({ replicated, wallMs, log }: GapFillerOptions) {
  const lastGaps = new Map<string, { readonly nonce: number; readonly sinceMs: number }>();

  return async (service: string, wallets: ServiceWallets, gap: NonceGapError): Promise<void> => {
    const { chain } = wallets.wallet;
    const key = `${gap.address} ${chain}`;
    const last = lastGaps.get(key);
    if (last?.nonce !== gap.nonce) {
      lastGaps.set(key, { nonce: gap.nonce, sinceMs: wallMs() });
      return;
    }
    if (wallMs() - last.sinceMs < patienceMs) return;
    const isCurrent = gap.address === wallets.wallet.address;
    const candidates = isCurrent ? [wallets.wallet] : await wallets.listFormer();
    const wallet = candidates.find(({ address }) => address === gap.address);
    if (wallet === undefined) return;

    const unowned = replicated().read(({ system }, moment, lookup) => {
      // A restore writes the nonces and the transactions in separate entries.
      if (isRestoring(lookup)) return [];
      const place = { service, chain, generation: wallets.generation };
      const signed = listSigned<SignedTransaction>(system, moment.system, place);
      const owned = signed.filter(wallet.hasSigned).map(({ nonce }) => nonce);
      const end = isCurrent ? nextNonce(system, moment.system, place) : Math.max(0, ...owned);
      const nonces = Array.from({ length: filledAtOnceMax }, (_, offset) => gap.nonce + offset);
      return nonces.filter((nonce) => nonce < end && !owned.includes(nonce));
    });
    const mayReplace = wallMs() - last.sinceMs >= replaceAfterMs;
    for (const nonce of unowned) {
      const block = mayReplace && nonce === gap.nonce ? "latest" : "pending";
      const hash = await wallet.fillNonce(nonce, block);
      if (hash === null) continue;
      log.warn(
        { service, wallet: wallet.address, chain, nonce, hash },
        "the chain has dropped a transaction that its service may count as paid, and an empty one takes its nonce: compare the service's records with the chain",
      );
    }
  };
}
