/**
 * Decides whether a service's command has room in the store.
 *
 * A public service's command runs first, and is refused if its writes do not fit. For a private service, that refusal would
 * show what the command was going to write, and let the operator keep a failed attempt from being counted. So its commands are
 * refused before they run, or not at all.
 */

import {
  anonymousOpenFraction,
  type Charges,
  computeCharges,
  measureAnonymousShare,
  measureAnonymousUse,
  measureRow,
} from "../stateMachine/anonymousShare.ts";
import { EtcdError } from "../stateMachine/etcd/errors.ts";
import { findChargedOwner, readAccount } from "../stateMachine/owners/ledger.ts";
import { isTenant, type Owner, type Tenant } from "../stateMachine/owners/rowKinds.ts";
import {
  createShareError,
  measureShare,
  requireRoom,
  requireWithinShare,
  tenantShareMin,
} from "../stateMachine/owners/shares.ts";
import type { Admission } from "../stateMachine/private/queuedCalls.ts";
import type { Transaction } from "../stateMachine/transaction.ts";
import { memorySize } from "../store/keyspace.ts";
import { valueSize } from "../store/storedValues.ts";
import { measureEntries } from "../store/tableIndex.ts";
import type { AnyService } from "./anyService.ts";
import type { Budget } from "./declarations.ts";
import { type DraftWrite, listFinalWrites } from "./draft.ts";
import type { Overdraft } from "./overdraft.ts";
import { TemporaryRefusal } from "./refusal.ts";
import { fieldKey } from "./tables.ts";

/** How much of the anonymous share may be in use after a command. */
const usedFractionMax = { share: anonymousOpenFraction, reserve: 1 } as const;
/** A service may use this fraction of the anonymous share, even if other services have filled it. */
const ownFractionMin = 0.125;
/** By what factor a share may be exceeded where a command cannot be refused at the share itself. */
const ceilingFactor = 1.5;

type WriteOptions = {
  readonly tenant: Tenant;
  /** Set if the command completes work that cannot be taken back. */
  readonly overdraft: Overdraft | null;
  /** Members report events, and wake their handlers by timers. That must not stop when one handler's service is full. */
  readonly isReport: boolean;
};

/** @throws EtcdError noSpace */
export function requireRoomForWrites(
  transaction: Transaction,
  writes: readonly DraftWrite[],
  { tenant, overdraft, isReport }: WriteOptions,
): void {
  for (const [owner, { addedBytes, putsKeys }] of measureGrowth(transaction, writes)) {
    const isExempt = owner === tenant ? overdraft?.isAvailable(transaction) : isReport && !putsKeys;
    if (!isExempt)
      (putsKeys ? requireRoom : requireWithinShare)(transaction, owner, () => addedBytes);
  }
}

function measureGrowth({ get, store }: Transaction, writes: readonly DraftWrite[]) {
  const growthByOwner = new Map<Owner, { addedBytes: number; putsKeys: boolean }>();
  for (const write of listFinalWrites(writes)) {
    const { space, key, value } = write;
    const previous = get(space, key);
    const owner = findChargedOwner(store, space, previous ?? write);
    const growth = growthByOwner.get(owner) ?? { addedBytes: 0, putsKeys: false };
    if (previous !== null)
      growth.addedBytes -=
        memorySize(previous) + measureEntries(store.tableIndexes, key, valueSize(previous));
    if (value !== null) growth.addedBytes += measureRow(store, key, value.length);
    growth.putsKeys ||= space === "data" && value !== null;
    growthByOwner.set(owner, growth);
  }
  return growthByOwner;
}

type RunOptions = {
  /** Set if the command may free space. */
  readonly overdraft: Overdraft | null;
  readonly isAnonymous: boolean;
  /** The command is the oldest of the queued calls, so these do not count. */
  readonly isQueued: boolean;
};

/**
 * The check for a private service. It depends only on the state before the command.
 *
 * @returns `Admission.bytesMax`
 * @throws EtcdError noSpace; TemporaryRefusal anonymous.full
 */
export function requireRoomToRun(
  transaction: Transaction,
  tenant: Tenant,
  { overdraft, isAnonymous, isQueued }: RunOptions,
): number {
  const { store, quota } = transaction;
  const { liveBytes, quotaBytes } = measureShare(transaction, tenant);
  const queuedBytes = readAccount(store, tenant).groups.calls?.bytes ?? 0;
  const isAtShare = liveBytes - (isQueued ? queuedBytes : 0) >= quotaBytes;
  const queuedBytesMax = (quota.quotaBytes ?? Number.POSITIVE_INFINITY) * tenantShareMin;
  const mayOverdraw =
    (isQueued || queuedBytes < queuedBytesMax) && overdraft?.isAvailable(transaction);
  if (isAtShare && !mayOverdraw) throw createShareError(transaction, tenant);
  if (overdraft === null) {
    if (quota.areDisksFull?.() === true) throw new EtcdError("noSpace");
    if (isAnonymous) requireAnonymousRoom(transaction, "share", null, () => [tenant]);
  }
  return Math.max(1, liveBytes, quotaBytes) * ceilingFactor;
}

/**
 * A private service may also write another owner's tables, such as the nonces of signed calls. It goes on when others have
 * filled that owner's share, but cannot fill the store through it.
 *
 * @throws EtcdError noSpace
 */
export function requireRoomInSharedTables(
  transaction: Transaction,
  { name, fields }: AnyService,
): void {
  for (const [field, declared] of Object.entries(fields)) {
    if (declared.options.key === undefined) continue;
    const row = { key: fieldKey(name, field, declared), value: null };
    const owner = findChargedOwner(transaction.store, "data", row);
    const { liveBytes, quotaBytes } = measureShare(transaction, owner);
    if (liveBytes > quotaBytes * ceilingFactor) throw createShareError(transaction, owner);
  }
}

/**
 * For queued calls that can no longer be refused. There may be many, and each may write much, so the rest of them wait.
 * @throws TemporaryRefusal share.full
 */
export function requireRoomForQueued(
  transaction: Transaction,
  tenant: Tenant,
  { bytesMax }: Admission,
): void {
  const { bytes, groups } = readAccount(transaction.store, tenant);
  const usedBytes = bytes - (groups.calls?.bytes ?? 0);
  if (bytesMax === null || usedBytes < bytesMax) return;
  if (usedBytes < measureShare(transaction, tenant).quotaBytes) return;
  const detail = `${tenant} is far beyond its share, so its calls wait: ask root to raise the share, or to drop the queued calls`;
  throw new TemporaryRefusal(409, "share.full", { detail });
}

/** @throws TemporaryRefusal anonymous.full, unless `mayRefuse` is false */
export function chargeWrites(
  transaction: Transaction,
  writes: readonly DraftWrite[],
  { budget, mayRefuse }: { readonly budget: Budget; readonly mayRefuse: boolean },
): Charges["amounts"] {
  const { amounts, addedBytes } = computeCharges(transaction, writes, budget !== "store");
  if (budget !== "store" && addedBytes > 0 && mayRefuse)
    requireAnonymousRoom(transaction, budget, addedBytes, () =>
      [...measureGrowth(transaction, writes)].flatMap(([owner, growth]) =>
        growth.addedBytes > 0 ? owner : [],
      ),
    );
  return amounts;
}

/** @param addedBytes null if the command has not run yet */
function requireAnonymousRoom(
  { store, quota }: Transaction,
  budget: keyof typeof usedFractionMax,
  addedBytes: number | null,
  listGrowingOwners: () => readonly Owner[],
): void {
  const { liveBytes, quotaBytes } = measureAnonymousShare(store, quota);
  const bytesMax = Math.floor(quotaBytes * usedFractionMax[budget]);
  if (liveBytes + (addedBytes ?? 1) <= bytesMax) return;
  const isSmall = (owner: Owner) =>
    isTenant(owner) &&
    measureAnonymousUse(store, owner) + (addedBytes ?? 1) <= bytesMax * ownFractionMin;
  if (listGrowingOwners().every(isSmall)) return;
  const need = addedBytes === null ? "may store more" : `would store ${addedBytes}`;
  const detail =
    `this ${need} bytes, and callers without a login have used ${liveBytes} of the ${bytesMax} that are open to this call: ` +
    "ask the operator to free their share of the store, or to raise STORE_ANONYMOUS_QUOTA";
  throw new TemporaryRefusal(409, "anonymous.full", { detail });
}
