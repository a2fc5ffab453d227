/**
 * Watches the transactions of finished effects until their blocks are final, and sends those again that the chain drops.
 *
 * Safety: all versions of a kept transaction have the same nonce, receiver, value and data, so any leader may send any of them.
 */
import type { Term } from "../../consensus/state/ids.ts";
import { getErrorMessage } from "../../errors.ts";
import type { AnyService } from "../../framework/anyService.ts";
import { toRequest } from "../../framework/command.ts";
import { type ChainId, listKept } from "../../framework/sentTransactions.ts";
import { isRestoring } from "../../stateMachine/backup/progress.ts";
import { encodeRequest } from "../../stateMachine/request.ts";
import { findWalletError } from "./failures.ts";
import { type SharedWallet, type SignedTransaction, UnconfirmedError } from "./sharedWallet.ts";
import { findHighestOffer, listRecorded, type Transact, type TransactOptions } from "./transact.ts";

type KeeperOptions = TransactOptions & {
  readonly services: readonly AnyService[];
  readonly nowMs: () => number;
};

/** A service's wallets on one chain. */
type Watched = {
  readonly service: AnyService;
  readonly chain: ChainId;
  readonly rpcUrls?: readonly string[] | undefined;
};
type Schedule = {
  usedMs: number;
  checkedMs: number;
  prunedMs: number;
  round: Promise<void> | null;
};
type Kept = {
  readonly name: string;
  readonly signed: readonly SignedTransaction[];
  readonly highest: SignedTransaction;
};

/** Old blocks are rarely dropped, so the pause is half of the time since the wallet was last used. */
const pauseMs = { min: 2_000, max: 600_000 } as const;
const pruneEveryMs = 60_000;
const prunedAtOnceMax = 2_000;
/** Ethereum nodes keep at least this many pending transactions of one account. */
const sentAtOnceMax = 16;

export function createKeeper(options: KeeperOptions) {
  const { nowMs, log } = options;
  const watches = new Map<string, { watched: Watched; readonly schedule: Schedule }>();
  let leaderTerm: Term | null = null;

  function watch(watched: Watched): void {
    const key = `${watched.service.name} ${watched.chain}`;
    const usedMs = nowMs();
    const schedule = { usedMs, checkedMs: usedMs, prunedMs: usedMs, round: null };
    const entry = watches.getOrInsert(key, { watched, schedule });
    entry.watched = watched;
    entry.schedule.usedMs = usedMs;
  }

  async function runRound(watched: Watched, schedule: Schedule): Promise<void> {
    try {
      if (nowMs() - schedule.prunedMs >= pruneEveryMs) {
        schedule.prunedMs = nowMs();
        await pruneFinal(options, watched);
      }
      await resendDropped(options, watched);
    } catch (error) {
      if (error instanceof UnconfirmedError) return;
      const reason = findWalletError(error)?.summary ?? getErrorMessage(error);
      const fields = { service: watched.service.name, chain: watched.chain, reason };
      log.warn(fields, "a transaction that is not final could not be checked or sent again");
    }
  }

  return {
    /** Another chain's endpoints may contain API keys, so they are not stored. A leader learns them from the next transaction. */
    track:
      (transact: Transact): Transact =>
      async (service, position, outgoing, anchorStep) => {
        const { rpcUrls } = outgoing;
        const { chain } = (await options.openWallets(service.name, rpcUrls)).wallet;
        watch({ service, chain, rpcUrls });
        return await transact(service, position, outgoing, anchorStep);
      },
    /** Call this only while this member leads. */
    sweep(term: Term): void {
      if (term !== leaderTerm)
        for (const service of options.services) watch({ service, chain: null });
      leaderTerm = term;
      for (const { watched, schedule } of watches.values()) {
        const idleMs = schedule.checkedMs - schedule.usedMs;
        const waitMs = Math.min(Math.max(idleMs / 2, pauseMs.min), pauseMs.max);
        if (schedule.round !== null || nowMs() - schedule.checkedMs < waitMs) continue;
        schedule.checkedMs = nowMs();
        schedule.round = runRound(watched, schedule).finally(() => {
          schedule.round = null;
        });
      }
    },
    settled: () => Promise.all([...watches.values()].map(({ schedule }) => schedule.round)),
  };
}

async function pruneFinal(options: KeeperOptions, watched: Watched): Promise<void> {
  for (const kept of Map.groupBy(
    readKept(options, watched),
    ({ highest }) => highest.from,
  ).values()) {
    const { wallet } = await options.openWallets(watched.service.name, watched.rpcUrls);
    // If a nonce is final, so are all earlier ones. Halving finds at least half of them with few calls.
    for (let count = Math.min(kept.length, prunedAtOnceMax); count > 0; count >>= 1) {
      if ((await wallet.readFinal(kept[count - 1]?.signed ?? [])) === null) continue;
      await record(
        options,
        watched,
        kept.slice(0, count).map(({ name }) => [name, null]),
      );
      break;
    }
  }
}

async function resendDropped(options: KeeperOptions, watched: Watched): Promise<void> {
  const kept = readKept(options, watched);
  if (kept.length === 0) return;
  const { wallet, listFormer } = await options.openWallets(watched.service.name, watched.rpcUrls);
  const hasFormer = kept.some(({ highest }) => !wallet.hasSigned(highest));
  for (const signer of [wallet, ...(hasFormer ? await listFormer() : [])]) {
    const { minedCount } = await signer.readAccount();
    const dropped = kept.filter(
      ({ highest }) => signer.hasSigned(highest) && highest.nonce >= minedCount,
    );
    await Promise.all(
      dropped.slice(0, sentAtOnceMax).map((one) => resend(options, watched, signer, one)),
    );
  }
}

async function resend(
  options: KeeperOptions,
  watched: Watched,
  signer: SharedWallet,
  { name, signed, highest }: Kept,
): Promise<void> {
  const service = watched.service.name;
  const fields = { service, wallet: signer.address, nonce: highest.nonce };
  options.log.warn(fields, "a reorganisation has dropped a transaction, which is sent again");
  // Some nodes refuse a transaction that offers less than the base fee. Any other refusal recurs in `raiseFee`.
  const mined = await signer.send(signed).catch((error: unknown) => {
    if (error instanceof UnconfirmedError) throw error;
    return null;
  });
  if (mined !== null) return;
  const raised = await signer.raiseFee(
    highest,
    listRecorded(options.replicated(), service, signer),
  );
  await record(options, watched, [[name, [...signed, raised]]]);
}

/** Lowest nonce first. */
function readKept({ replicated }: KeeperOptions, { service, chain }: Watched): readonly Kept[] {
  const place = { service: service.name, chain };
  return replicated()
    .read(({ system }, moment, lookup) =>
      isRestoring(lookup) ? [] : listKept<SignedTransaction>(system, moment.system, place),
    )
    .map((kept) => ({ ...kept, highest: findHighestOffer(kept.signed) }))
    .sort((a, b) => a.highest.nonce - b.highest.nonce);
}

async function record(
  { executeRequest }: KeeperOptions,
  { service }: Watched,
  rows: readonly (readonly [name: string, signed: Kept["signed"] | null])[],
): Promise<void> {
  const origin = { caller: null, idempotencyKey: null };
  await executeRequest(encodeRequest(toRequest(service, ["kept", rows], origin)));
}
