/** The leader's report on pending effects and on the services' wallets. Only the leader knows why an effect fails. */
import { setTimeout as pause } from "node:timers/promises";
import type { AnyService } from "../../framework/anyService.ts";
import { findStoredDuty } from "../../framework/duties.ts";
import { giveUpKey } from "../../framework/giveUp.ts";
import { listKept, listTransactions } from "../../framework/sentTransactions.ts";
import { versionAt } from "../../store/keyspace.ts";
import type { Moment, Store } from "../../store/store.ts";
import type { QueuedDuty } from "./dutyQueue.ts";
import type { Account, SharedWallet, SignedTransaction } from "./sharedWallet.ts";

/** The name under which other members request the report. */
export const effectsService = "dstack-cluster-effects";

export type EffectsReport = {
  /** Those that fail come first, and then the oldest. The list is cut off after 200. */
  readonly effects: readonly EffectStatus[];
  /** One for each service that declares an effect. */
  readonly wallets: readonly WalletStatus[];
};

export type EffectStatus = {
  readonly service: string;
  readonly name: string;
  /** It consists of the command's `index` and a counter, so it reveals no row. */
  readonly id: string;
  /** Failed attempts at this leader. */
  readonly failures: number;
  readonly ageMs: number;
  readonly lastError: string | null;
  /** Present once it has been asked to give up its transactions, which it does at its next attempt. */
  readonly isGivenUp?: true;
  /** Present if its last attempt was held (framework/heldEffects.ts). */
  readonly isHeld?: true;
};

export type WalletStatus = {
  readonly service: string;
  readonly address: string;
  /** In wei, as decimal digits, on the membership contract's chain; null if the chain does not respond. */
  readonly balance: string | null;
  /** Lowest nonce first. */
  readonly pending: readonly { nonce: number; hash: string; ageMs: number }[];
};

export type EffectsReporterOptions = {
  readonly services: readonly AnyService[];
  readonly replicated: () => { read<Value>(read: (store: Store, moment: Moment) => Value): Value };
  readonly listQueued: () => readonly QueuedDuty[];
  readonly openWallet: (service: string) => Promise<SharedWallet>;
  readonly nowMs: () => number;
  readonly wallMs: () => number;
};

const listedMax = 200;
/** The console polls the report, and RPC calls may cost money. */
const accountAgeMsMax = 3_000;
const accountWaitMsMax = 2_000;

export function createEffectsReporter(
  options: EffectsReporterOptions,
): () => Promise<EffectsReport> {
  const { services, replicated, nowMs, wallMs } = options;
  const accounts = new Map<string, { atMs: number; account: Promise<Account | null> }>();
  const toAgeMs = (sinceMs: number) => Math.max(0, Math.round(wallMs() - sinceMs));

  function readAccount(wallet: SharedWallet): Promise<Account | null> {
    const cached = accounts.get(wallet.address);
    if (cached !== undefined && nowMs() - cached.atMs < accountAgeMsMax) return cached.account;
    const account = Promise.race([
      wallet.readAccount().catch(() => null),
      pause(accountWaitMsMax, null, { ref: false }),
    ]);
    accounts.set(wallet.address, { atMs: nowMs(), account });
    return account;
  }

  async function describeWallet({ name: service }: AnyService): Promise<WalletStatus> {
    const wallet = await options.openWallet(service);
    const account = await readAccount(wallet);
    const place = { service, chain: null };
    const recorded = replicated().read(({ system }, moment) => [
      ...listTransactions<SignedTransaction>(system, moment.system, place),
      // Without the chain's nonce, all of these would look dropped.
      ...(account === null ? [] : listKept<SignedTransaction>(system, moment.system, place)),
    ]);
    const pending = recorded.flatMap(({ signed }) => {
      const [first, last] = [signed[0], signed.at(-1)];
      if (first === undefined || last === undefined) return [];
      if (last.nonce < (account?.minedCount ?? 0) || !wallet.hasSigned(first)) return [];
      const ageMs = toAgeMs(first.signedMs ?? wallMs());
      return [{ nonce: last.nonce, hash: last.hash, ageMs }];
    });
    return {
      service,
      address: wallet.address,
      balance: account === null ? null : String(account.balance),
      pending: pending.toSorted((a, b) => a.nonce - b.nonce).slice(0, listedMax),
    };
  }

  function listEffects(): readonly EffectStatus[] {
    const queued = options.listQueued().filter(({ kind }) => kind === "effect");
    const failingFirst = [
      ...queued.filter(({ failures }) => failures > 0),
      ...queued.filter(({ failures }) => failures === 0),
    ];
    return replicated().read(({ system }, moment) =>
      failingFirst.slice(0, listedMax).flatMap((task) => {
        const duty = findStoredDuty(task, system, moment.system);
        if (duty === null) return [];
        const { service, id, failures } = task;
        const lastError = task.lastFailure?.message ?? null;
        // An effect that an earlier release stored may lack the time of its start.
        const ageMs = toAgeMs(duty.dueMs || task.foundMs);
        const isGivenUp = versionAt(system, giveUpKey(id), moment.system) !== null;
        const status = { service, name: duty.name, id, failures, ageMs, lastError };
        const isHeld = task.lastFailure?.reason === "held";
        return [{ ...status, ...(isGivenUp && { isGivenUp }), ...(isHeld && { isHeld }) }];
      }),
    );
  }

  return async () => {
    const owners = services.filter(({ effects }) => effects.size > 0);
    const wallets = await Promise.all(owners.map(describeWallet));
    return { effects: listEffects(), wallets };
  };
}
