/** The first step of a restore: checks that the cluster is empty, and deletes what it has written by itself. */
import {
  type Bytes,
  type Interval,
  isWithin,
  keyAfter,
  noBytes,
  prefixInterval,
  singleKey,
  toBytes,
} from "../../store/bytes.ts";
import { isPrivateKey } from "../../store/privateKeys.ts";
import type { Steps } from "../../store/steps.ts";
import { fromUtf8 } from "../../store/utf8.ts";
import { allLeases } from "../etcd/leases.ts";
import { authRecordKey, isEnabled, rolePrefix, rootRole, userPrefix } from "../etcd/rights.ts";
import type { Transaction } from "../transaction.ts";
import type { RestoreCommand } from "./commands.ts";
import {
  indexOffsetKey,
  type ReplacedKeys,
  type RestoreProgress,
  readReplaced,
  replacedKey,
} from "./progress.ts";

type Begin = Extract<RestoreCommand, { readonly step: "begin" }>;

const allKeys: Interval = { from: noBytes, to: null };
/** The internal keys that belong to the data which a restore replaces. */
const replacedPrefixes = [
  ...["idempotency/", "lease/", "restore/", "private/", "privateLimit/", "drop/"],
  // A backup of the empty cluster must not count as a backup of the restored data.
  "backup/",
  ...["service/timer/", "service/effect/", "service/sent/"],
];

/**
 * @param automaticKeys the keys that services write without any client
 * @returns why the cluster is not empty; null if it is
 */
export function* describeContent(
  transaction: Transaction,
  automaticKeys: readonly Interval[],
): Steps<string | null> {
  const ownKeys = listOwnAuthKeys(transaction);
  const isAutomatic = (key: Bytes) => automaticKeys.some((keys) => isWithin(key, keys));
  const isOwn = (key: Bytes) => ownKeys.includes(key);

  function* findKey(
    space: "data" | "system",
    interval: Interval,
    isIgnored: (key: Bytes) => boolean,
  ): Steps<Bytes | null> {
    let found: Bytes | null = null;
    yield* transaction.visitInSteps(space, interval, ({ key }) => {
      if (!isIgnored(key)) found = key;
      return found === null;
    });
    return found;
  }

  const key = yield* findKey("data", allKeys, isAutomatic);
  if (key !== null && isPrivateKey(key)) return "it has private keys";
  if (key !== null) return `it has the key ${JSON.stringify(fromUtf8(key) ?? key).slice(0, 200)}`;
  const user = yield* findKey("system", prefixInterval(userPrefix), isOwn);
  if (user !== null) return `it has the user ${user.slice(userPrefix.length)}`;
  const role = yield* findKey("system", prefixInterval(rolePrefix), isOwn);
  if (role !== null) return `it has the role ${role.slice(rolePrefix.length)}`;
  return (yield* findKey("system", allLeases, () => false)) === null ? null : "it has a lease";
}

/** Deletes everything that the backup replaces. @returns the progress of the new restore */
export function* beginRestore(
  transaction: Transaction,
  { plan }: Begin,
  ticketHash: string,
  automaticKeys: readonly Interval[],
): Steps<RestoreProgress> {
  const replaced = readReplaced(transaction.lookup) ?? readSingleKeys(transaction, automaticKeys);
  yield* transaction.deleteInSteps("data", allKeys);
  for (const prefix of replacedPrefixes)
    yield* transaction.deleteInSteps("system", prefixInterval(toBytes(prefix)));
  const ownKeys = listOwnAuthKeys(transaction);
  const otherKeys: Bytes[] = [];
  for (const prefix of [userPrefix, rolePrefix]) {
    yield* transaction.visitInSteps("system", prefixInterval(prefix), ({ key }) => {
      return ownKeys.includes(key) || otherKeys.push(key) > 0;
    });
  }
  for (const key of otherKeys) transaction.delete("system", singleKey(key));
  transaction.put("system", replacedKey, toBytes(JSON.stringify(replaced)));
  transaction.put("system", indexOffsetKey, toBytes(String(plan.index + plan.bump)));
  const { revision } = transaction.store.system;
  const staging = { id: revision, revision, end: { fileNumber: 0, offset: 0 }, bytes: 0 };
  const keepsUsers = plan.origin.recovery === undefined && isEnabled(transaction.lookup);
  return {
    ...plan,
    ...(plan.staged && { staging }),
    ticketHash,
    keptUsers: keepsUsers ? listOperators(transaction) : null,
    position: 0,
    renumbered: 0,
    adaptedServices: null,
    notes: [],
  };
}

/** Whole tables are left out, because they may not fit into a log entry. */
function readSingleKeys(transaction: Transaction, intervals: readonly Interval[]): ReplacedKeys {
  const keys = intervals.filter(({ from, to }) => to === keyAfter(from)).map(({ from }) => from);
  return [...new Set(keys)].sort().flatMap((key) => {
    const value = transaction.get("data", key)?.value ?? null;
    return value === null ? [] : [{ key, value }];
  });
}

/** The users that an operator needs in order to restore. They do not count as content. */
function listOperators({ caller }: Transaction): readonly string[] {
  return [...new Set(["root", caller ?? "root"])];
}

function listOwnAuthKeys(transaction: Transaction): readonly Bytes[] {
  const users = listOperators(transaction).map((name) => authRecordKey(userPrefix, name));
  return [...users, authRecordKey(rolePrefix, rootRole)];
}
