/**
 * Turns a snapshot of this cluster or of etcd into the items of a restore.
 *
 * A snapshot has a history of changes, and a restore needs each key's last version in the order of the revisions. So the
 * file is scanned for the positions of those versions, and their values are read when they are needed.
 */
import { createCipheriv, hash } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import { attachmentKey, leaseRecordKey } from "../../node/src/stateMachine/etcd/leases.ts";
import {
  authRecordKey,
  encodeRecord,
  type Role,
  rolePrefix,
  type User,
  userPrefix,
} from "../../node/src/stateMachine/etcd/rights.ts";
import { createInternalRecord } from "../../node/src/stateMachine/etcd/snapshotKeys.ts";
import { commandBytesMax } from "../../node/src/stateMachine/limits.ts";
import { type Bytes, noBytes, toBytes } from "../../node/src/store/bytes.ts";
import type { Version } from "../../node/src/store/version.ts";
import { saltBytes } from "../../node/src/store/writes.ts";
import { DamageError } from "./frames.ts";
import type { SnapshotFile } from "./snapshotFile.ts";
import { createItemCounter, formatCounts, type Item, type RestoreSource } from "./source.ts";

/** A version of a key, and where it is in the file. */
export type Located = {
  readonly record: Version;
  readonly position: number;
  readonly length: number;
};

export type Snapshot = {
  /** For example "etcd's snapshot". */
  readonly name: string;
  readonly revision: number;
  /** An estimate of the highest index that services have seen. */
  readonly index: number;
  readonly keys: KeyIndex;
  /** Parses the bytes that a `Located` refers to. */
  parseRecord(bytes: Buffer): Version;
  /** TTLs in seconds. */
  readonly leases: ReadonlyMap<Bytes, number>;
  /** A password is only compared with the empty one. */
  readonly users: ReadonlyMap<string, User>;
  readonly roles: ReadonlyMap<string, Role>;
  readonly hadPermissions: boolean;
  readonly notes: readonly string[];
};

export type SnapshotOptions = {
  /** The TTL in seconds of leases that keys are attached to, but that the file lacks. */
  readonly leaseTtl?: number | undefined;
};

type KeyLocation = Pick<Version, "modRevision" | "lease"> & Omit<Located, "record">;
export type KeyIndex = ReadonlyMap<Bytes, KeyLocation>;

/** Holders have time to reconnect, and a lock whose holder is gone does not block others for long. */
const defaultLeaseTtl = 60;
/** A key and its value must fit into a batch of the restore. */
const recordBytesMax = 5 * 1_048_576;
const listLimits = { items: 1_000, bytes: 1_048_576 };
const namedUsersMax = 50;

/** @param versions every key's versions, oldest first; a deletion has no value */
export async function indexKeys(versions: Iterable<Located>): Promise<KeyIndex> {
  const keys = new Map<Bytes, KeyLocation>();
  let count = 0;
  for (const { record, position, length } of versions) {
    const { key, modRevision, lease, value } = record;
    if (value === null) keys.delete(key);
    else keys.set(key, { modRevision, lease, position, length });
    count += 1;
    // Reads block, and the connection to the cluster is open meanwhile.
    if (count % listLimits.items === 0) await nextTurn();
  }
  return keys;
}

/** Reads every item once, so that nothing in the file can stop the restore later. @throws DamageError */
export async function checkSnapshot(
  file: SnapshotFile,
  snapshot: Snapshot,
  { leaseTtl = defaultLeaseTtl }: SnapshotOptions,
): Promise<RestoreSource> {
  const { name, revision, index, keys, leases, hadPermissions } = snapshot;
  const locations = [...keys.values()].sort((a, b) => a.modRevision - b.modRevision);
  const orphans = locations.filter(({ lease }) => lease !== "" && !leases.has(lease));
  const allLeases = new Map([...leases, ...orphans.map(({ lease }) => [lease, leaseTtl] as const)]);

  function* listItems(): Generator<Item & { readonly kind: "record" }, void> {
    for (const [key, value] of listInternalKeys({ ...snapshot, leases: allLeases }))
      yield { kind: "record", space: "system", record: createInternalRecord(key, value) };
    for (const { position, length } of locations) {
      const record = snapshot.parseRecord(file.readAt(position, length));
      yield { kind: "record", space: "data", record };
    }
  }

  const counter = createItemCounter();
  for await (const items of toLists(listItems())) {
    for (const item of items) {
      if (item.space === "data") checkRecord(item.record, revision);
      counter.add(item);
    }
  }
  return {
    description: `${name} of revision ${revision}`,
    ticket: file.ticket,
    request: {
      ...counter.sizes,
      revision,
      index,
      clusterVersion: 0,
      services: [],
      // The snapshot has no usable password for root.
      permissions: hadPermissions ? "external" : "off",
      cluster: null,
    },
    signed: null,
    hashedRecords: [],
    counts: counter.counts,
    notes: [
      ...snapshot.notes,
      ...describeUsers(snapshot),
      ...describeOrphans(orphans.length, leaseTtl),
    ],
    readItems: () => toLists(addSalts(listItems(), file.ticket)),
  };
}

/** The salts derive from the secret ticket, so that a batch that is sent again has the same hashes. */
function* addSalts<Element extends { readonly record: Version }>(
  items: Iterable<Element>,
  ticket: string,
): Generator<Element, void> {
  const zeros = Buffer.alloc(saltBytes);
  const stream = createCipheriv("aes-256-ctr", hash("sha256", `salts ${ticket}`, "buffer"), zeros);
  for (const item of items) {
    const salt = toBytes(stream.update(zeros).toString("latin1"));
    yield { ...item, record: { ...item.record, salt } };
  }
}

function* listInternalKeys({
  keys,
  leases,
  users,
  roles,
}: Snapshot): Generator<readonly [key: Bytes, value: Bytes], void> {
  for (const [name, role] of roles) yield [authRecordKey(rolePrefix, name), encodeRecord(role)];
  for (const [name, user] of users) {
    // With a root that has no password, `auth enable` would lock everybody out.
    if (name === "root") continue;
    yield [authRecordKey(userPrefix, name), encodeRecord({ password: "", roles: user.roles })];
  }
  for (const [lease, ttl] of leases) yield [leaseRecordKey(lease), toBytes(String(ttl))];
  for (const [key, { lease }] of keys) if (lease !== "") yield [attachmentKey(lease, key), noBytes];
}

async function* toLists<Element extends { readonly record: Version }>(
  items: Iterable<Element>,
): AsyncGenerator<readonly Element[], void> {
  let [list, bytes]: [Element[], number] = [[], 0];
  for (const item of items) {
    list.push(item);
    bytes += item.record.key.length + (item.record.value?.length ?? 0);
    if (list.length < listLimits.items && bytes < listLimits.bytes) continue;
    yield list;
    [list, bytes] = [[], 0];
    await nextTurn();
  }
  yield list;
}

function checkRecord(record: Version, revision: number): void {
  const { key, value, createRevision, modRevision, version, lease } = record;
  const isValid =
    key !== "" &&
    createRevision > 0 &&
    createRevision <= modRevision &&
    modRevision <= revision &&
    version > 0 &&
    version < 2 ** 48 &&
    (lease === "" || (lease.length === 8 && lease !== "\0".repeat(8)));
  if (!isValid) throw new DamageError(`the record of revision ${modRevision} is invalid`);
  if (key.length > commandBytesMax || key.length + (value?.length ?? 0) > recordBytesMax) {
    const start = JSON.stringify(Buffer.from(key.slice(0, 200), "latin1").toString());
    throw new Error(
      `nothing was written, because the key ${start} is too large: expected at most 5 MiB with its value, and 1.5 MiB without; delete it, and take another snapshot`,
    );
  }
}

function describeUsers({ users, hadPermissions }: Snapshot): readonly string[] {
  const names = [...users]
    .filter(([name, { password }]) => name !== "root" && password !== "")
    .map(([name]) => name);
  const rest = names.length > namedUsersMax ? ` and ${names.length - namedUsersMax} more` : "";
  const notes = [
    names.length > 0 &&
      `These users have their roles, but no passwords: ${names.slice(0, namedUsersMax).join(", ")}${rest}. Set each with \`etcdctl user passwd NAME\`.`,
    users.has("root") &&
      !hadPermissions &&
      "The user root was not restored, because its password cannot be. Permissions were off in the old cluster.",
  ];
  return notes.filter((note) => note !== false);
}

function describeOrphans(keys: number, leaseTtl: number): readonly string[] {
  if (keys === 0) return [];
  return [
    `The file lacks the leases of ${formatCounts({ keys })}. Each of those leases was granted again, with its old id and a TTL of ${leaseTtl} seconds (--lease-ttl). Its keys are deleted unless its holder renews it in time. Restart the holders, so that they get leases with their own TTLs.`,
  ];
}
