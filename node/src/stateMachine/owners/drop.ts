/**
 * The command with which root deletes a tenant's rows without the tenant's code.
 *
 * Root alone may drop only what it could rewrite anyway: the data of a service whose tables are all unguarded. Anything
 * else needs a permit on the chain, because losing a counter or a timer can open what they protect. With permissions off,
 * as on a local cluster, only private data needs one.
 *
 * A drop takes several log entries. The first deletes all keys at once, and the tenant is stopped until the last.
 */

import {
  type Bytes,
  type Interval,
  intersect,
  keyAfter,
  prefixInterval,
  singleKey,
  toBytes,
} from "../../store/bytes.ts";
import type { Steps } from "../../store/steps.ts";
import { toChargeKey } from "../anonymousShare.ts";
import { readCompletedRecovery } from "../backup/recovery.ts";
import { detach, revoke } from "../etcd/leases.ts";
import { permitHolder } from "../etcd/reservedNames.ts";
import { isEnabled, readContractRoles, requireCurrentRoles } from "../etcd/rights.ts";
import type { Outcome } from "../handlerTypes.ts";
import { eraseOwnerHistory } from "../private/eraseHistory.ts";
import { parseOwnerKey } from "../private/privateLeases.ts";
import type { Transaction } from "../transaction.ts";
import {
  type DropRecord,
  type DropScope,
  readDropRecord,
  toDropKey,
  toPermitRole,
} from "./dropRecord.ts";
import { readAccount } from "./ledger.ts";
import { encodeProtection, listClaims, protectionKey } from "./protectionRecord.ts";
import {
  findOwner,
  findServiceName,
  type Tenant,
  toPrivatePrefix,
  toServiceKeys,
} from "./rowKinds.ts";

export const dropService = "drop";

export type DropRound = {
  readonly owner: Tenant;
  readonly scope: DropScope;
  /** The result of the previous round; null to begin. */
  readonly after: string | null;
};
export type DropResult = {
  /** null after the last round. */
  readonly after: string | null;
  readonly freedBytes: number;
  /** Effects that have signed a transaction. Without it, no later transaction of their wallet could be mined. */
  readonly keptEffects: number;
};

const effectPrefix = "service/effect/";
/** In the order of the keys. */
const prefixesByScope: Readonly<Record<DropScope, readonly string[]>> = {
  timers: ["service/timer/"],
  effects: [effectPrefix],
  calls: ["private/call/"],
  all: ["private/call/", "private/lease/", effectPrefix, "service/timer/"],
};
/** Internal keys deleted per round, which takes a few milliseconds. One large lease may exceed it. */
const rowsPerRoundMax = 500;
/** A recovery skips to a multiple of this, because it has lost the record of the permits that were used since its backup. */
const permitsPerRecovery = 10_000;

/** @param command a `DropRound` as JSON, which the member has validated */
export function* drop(transaction: Transaction, command: string): Steps<Outcome> {
  const round = JSON.parse(command) as DropRound;
  const { owner, scope } = round;
  const { store, lookup } = transaction;
  transaction.rights.requireRoot();
  const reason = usePermit(transaction, round);
  if (reason !== null) return { kind: "refused", reason };
  const beforeBytes = readAccount(store, owner).bytes;
  if (scope === "all" && round.after === null) yield* deleteKeys(transaction, owner);
  const { after, keptEffects } = yield* deleteInternalKeys(transaction, round);
  const { count, unfinished } = readDropRecord(lookup, owner);
  if (after === null && unfinished !== null) {
    writeRecord(transaction, owner, { count, unfinished: null });
    if (scope === "all") forgetProtection(transaction, owner);
  }
  const freedBytes = beforeBytes - readAccount(store, owner).bytes;
  const result: DropResult = { after, freedBytes, keptEffects };
  return { kind: "applied", result: JSON.stringify(result) };
}

/** @returns why the drop is refused; null if it may go on */
function usePermit(transaction: Transaction, { owner, scope, after }: DropRound): string | null {
  const { count, unfinished } = readDropRecord(transaction.lookup, owner);
  if (unfinished === scope) return null;
  if (unfinished !== null)
    return `the drop of "${unfinished}" for ${owner} is unfinished: repeat it first`;
  if (!isProtected(transaction, owner)) return null;
  if (after !== null) return `another request has finished this drop for ${owner}`;
  const recoveryCount = readCompletedRecovery(transaction.lookup)?.number ?? 0;
  const number = Math.max(count, recoveryCount * permitsPerRecovery) + 1;
  requireCurrentRoles(transaction.lookup, permitHolder);
  const permits = JSON.parse(readContractRoles(transaction.lookup, permitHolder)) as string[];
  const { isPrivate = true } =
    transaction.protection.services.get(findServiceName(owner) ?? "") ?? {};
  const needsPermit = isPrivate || isEnabled(transaction.lookup);
  if (needsPermit && !permits.includes(toPermitRole(owner, scope, number))) {
    const command = `dstack-cluster permit-drop ${owner} ${scope} --number ${number}`;
    return `${owner} has private or guarded data, so this needs a permit on the chain: let the contract's owner run \`${command}\`, and try again once the members have read it`;
  }
  writeRecord(transaction, owner, { count: number, unfinished: scope });
  return null;
}

/** A service without a record may be private. */
function isProtected({ protection }: Transaction, tenant: Tenant): boolean {
  const name = findServiceName(tenant);
  if (name === null || protection.services.get(name)?.guarded.length !== 0) return true;
  return protection.guarded.some((keys) => intersect(keys, toServiceKeys(name)) !== null);
}

function writeRecord({ put }: Transaction, tenant: Tenant, record: DropRecord): void {
  put("system", toDropKey(tenant), toBytes(JSON.stringify(record)));
}

function* deleteKeys(transaction: Transaction, tenant: Tenant): Steps<void> {
  const name = findServiceName(tenant);
  const privateKeys = prefixInterval(toPrivatePrefix(tenant));
  // The members remember names of an app's keys even after their deletion is compacted.
  const hasHistory = name === null || transaction.count("data", privateKeys) > 0;
  const tables = name === null ? [] : [toServiceKeys(name), ...listOwnTables(transaction, tenant)];
  for (const keys of [privateKeys, ...tables]) {
    yield* transaction.deleteInSteps("data", keys, ({ key, lease }) => {
      // The leases of private keys are revoked in later rounds.
      if (keys !== privateKeys) detach(transaction, lease, key);
    });
    const from = toChargeKey({ space: "data", key: keys.from });
    const to = toChargeKey({ space: "data", key: keys.to ?? keys.from });
    yield* transaction.deleteInSteps("system", { from, to });
  }
  if (hasHistory) eraseOwnerHistory(transaction, privateKeys.from);
}

/** The service's guarded tables among the ordinary keys, unless another service guards them too. */
function listOwnTables({ lookup }: Transaction, tenant: Tenant): readonly Interval[] {
  const claims = listClaims(lookup(protectionKey));
  const others = claims.filter((claim) => claim.tenant !== tenant);
  return claims
    .map(({ keys }) => keys)
    .filter((keys) => others.every((other) => intersect(other.keys, keys) === null));
}

function* deleteInternalKeys(
  transaction: Transaction,
  round: DropRound,
): Steps<Omit<DropResult, "freedBytes">> {
  const { system } = transaction.store;
  const keyCountMin = system.keyCount - rowsPerRoundMax;
  const keys = yield* listInternalKeys(transaction, round);
  let [after, keptEffects] = [round.after ?? "", 0];
  for (const key of keys) {
    const lease = parseOwnerKey(key);
    if (lease === null) keptEffects += deleteUnlessSigned(transaction, key) ? 0 : 1;
    else if (yield* revoke(transaction, lease)) break;
    after = key;
    if (system.keyCount <= keyCountMin) break;
  }
  return { after: keys.length === 0 ? null : after, keptEffects };
}

function* listInternalKeys(
  { visitInSteps, lookup }: Transaction,
  { owner, scope, after }: DropRound,
): Steps<readonly Bytes[]> {
  const rest: Interval = { from: keyAfter(toBytes(after ?? "")), to: null };
  const keys: Bytes[] = [];
  for (const prefix of prefixesByScope[scope]) {
    const interval = intersect(prefixInterval(toBytes(prefix)), rest);
    if (interval === null || keys.length > 0) continue;
    yield* visitInSteps("system", interval, (row) => {
      if (findOwner("system", row, lookup) === owner) keys.push(row.key);
      return keys.length < rowsPerRoundMax;
    });
  }
  return keys;
}

/** @returns false for an effect that has signed a transaction */
function deleteUnlessSigned(transaction: Transaction, key: Bytes): boolean {
  if (key.startsWith(effectPrefix)) {
    const sent = prefixInterval(toBytes(`service/sent/${key.slice(effectPrefix.length)}/`));
    let hasSigned = false;
    transaction.visit("system", sent, (row) => {
      hasSigned = !row.key.endsWith("/given-up");
      return !hasSigned;
    });
    if (hasSigned) return false;
    transaction.delete("system", sent);
  }
  transaction.delete("system", singleKey(key));
  transaction.delete("system", singleKey(toChargeKey({ space: "system", key })));
  return true;
}

/** If the service is still loaded, it is recorded again as it declares itself now. */
function forgetProtection({ store, protection, put }: Transaction, tenant: Tenant): void {
  if ((readAccount(store, tenant).groups.effects?.rowCount ?? 0) > 0) return;
  const services = new Map(protection.services);
  if (services.delete(findServiceName(tenant) ?? ""))
    put("system", protectionKey, encodeProtection(services));
}
