/**
 * Moves the rows of the tables and values that have become private, one log entry at a time.
 *
 * The first entry marks them in the layout. Until then the earlier version can run again, and from then on no version runs
 * before the last entry. Each round puts rows at their private keys and deletes their public keys, so the rows that remain
 * show how far the move has come, and any leader can go on. The last entry erases the history. No quota refuses a round.
 */
import { toChargeKey } from "../stateMachine/anonymousShare.ts";
import { readClusterVersion, secrecyVersion } from "../stateMachine/clusterVersion.ts";
import { addRevision } from "../stateMachine/compactHistory.ts";
import { detach } from "../stateMachine/etcd/leases.ts";
import { hasRows, type Relocation, toRowKeys } from "../stateMachine/owners/layout.ts";
import { encodeProtection, protectionKey } from "../stateMachine/owners/protectionRecord.ts";
import { eraseServiceHistory } from "../stateMachine/private/eraseHistory.ts";
import type { Transaction } from "../stateMachine/transaction.ts";
import { type Bytes, noBytes, singleKey, toBytes } from "../store/bytes.ts";
import { changesBetween } from "../store/snapshot.ts";
import type { Store } from "../store/store.ts";
import { valueSize } from "../store/storedValues.ts";
import type { Version } from "../store/version.ts";
import type { AnyService } from "./anyService.ts";
import type { OtherMember } from "./formatCheck.ts";
import { listMisplaced } from "./versions.ts";

/** A round takes a few milliseconds. */
const roundMax = { rows: 200, bytes: 131_072 } as const;

/** @throws Error if the move cannot begin yet */
export function moveRows(
  service: AnyService,
  transaction: Transaction,
  others: readonly OtherMember[],
): void {
  const { store } = transaction;
  const misplaced = listMisplaced(service, transaction);
  if (misplaced.length === 0) return;
  const unfinished = misplaced.find(({ from }) => hasRows(store, from));
  if (misplaced.some(({ state }) => state !== "moving")) {
    for (const relocation of misplaced) requireMovable(relocation, transaction, others);
    recordMoving(service, transaction, misplaced);
  } else if (unfinished !== undefined) moveRound(transaction, unfinished);
  else if (misplaced.some(({ from }) => hasJustChanged(store, from))) addRevision(transaction);
  else {
    recordMoving(service, transaction, []);
    // Public keys have no erasure of their own. The erasure makes each member rewrite its files, without what is compacted.
    eraseServiceHistory(transaction, service.name);
    transaction.compact(store.data.revision);
  }
}

/** A compaction keeps the changes of the newest revision, with the versions that they have replaced. */
function hasJustChanged({ data }: Store, prefix: Bytes): boolean {
  const changes = changesBetween(data, data.revision - 1, data.revision);
  return changes.some(({ key }) => key.startsWith(prefix));
}

function requireMovable(
  { name, from, to, state }: Relocation,
  { store }: Transaction,
  others: readonly OtherMember[],
): void {
  if (state !== "due") throw new Error(`the key of ${name} has changed too`);
  if (hasRows(store, to)) throw new Error(`${name} has private rows from an earlier version`);
  const behind = others.find(({ formats }) => formats?.some((each) => each.name === from) ?? true);
  if (behind !== undefined || readClusterVersion(store) < secrecyVersion)
    throw new Error(`${behind?.name ?? "a member"} does not run this version yet`);
}

function recordMoving(
  { name }: AnyService,
  { protection, put }: Transaction,
  moving: readonly Relocation[],
): void {
  const { guarded = [], layout } = protection.services.get(name) ?? {};
  const keys = new Map([
    ...(layout?.keys ?? []),
    ...moving.map((each) => [each.name, each.to] as const),
  ]);
  const services = new Map(protection.services).set(name, {
    isPrivate: true,
    guarded,
    layout: {
      keys: [...keys],
      paths: layout?.paths ?? [],
      moving: moving.map((each) => each.name),
    },
  });
  put("system", protectionKey, encodeProtection(services));
}

function moveRound(transaction: Transaction, { from, to }: Relocation): void {
  const rows: Version[] = [];
  let bytes = 0;
  transaction.visit("data", toRowKeys(from), (row) => {
    bytes += row.key.length + valueSize(row);
    return (rows.length === 0 || bytes <= roundMax.bytes) && rows.push(row) < roundMax.rows;
  });
  for (const { key, value, lease } of rows) {
    const privateKey = toBytes(to + key.slice(from.length));
    transaction.putBeyondQuota("data", privateKey, value ?? noBytes);
    transaction.deleteBeyondLimit("data", singleKey(key));
    detach(transaction, lease, key);
    const charge = transaction.get("system", toChargeKey({ space: "data", key }));
    if (charge?.value == null) continue;
    transaction.put("system", toChargeKey({ space: "data", key: privateKey }), charge.value);
    transaction.deleteBeyondLimit("system", singleKey(charge.key));
  }
}
