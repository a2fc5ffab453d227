/**
 * Reads a snapshot of etcd 3, or the file `member/snap/db` of its data directory.
 *
 * The bucket `key` has every version of every key since the last compaction. Its keys are a revision (8 bytes), `_`, a
 * number within the revision (8), and `t` for a deletion. The values of all buckets are protocol buffers.
 */
import { encodeLeaseId } from "../../node/src/stateMachine/etcd/keyValues.ts";
import {
  bytes,
  int,
  int64,
  list,
  type Message,
  message,
  repeatedNested,
  text,
} from "../../node/src/stateMachine/etcd/message.ts";
import type { Role, User } from "../../node/src/stateMachine/etcd/rights.ts";
import { keyValue, permission } from "../../node/src/stateMachine/etcd/schema.ts";
import { decode, MalformedError } from "../../node/src/stateMachine/etcd/wire.ts";
import { type Bytes, noBytes } from "../../node/src/store/bytes.ts";
import type { Version } from "../../node/src/store/version.ts";
import { type Bolt, openBolt } from "./bolt.ts";
import { DamageError } from "./frames.ts";
import type { SnapshotFile } from "./snapshotFile.ts";
import { indexKeys, type Located, type Snapshot } from "./snapshotSource.ts";

const storedLease = message({ id: int64(1), ttl: int(2) });
const storedUser = message({ name: text(1), password: bytes(2), roles: list(3, "string") });
const storedRole = message({ name: text(1), permissions: repeatedNested(2, () => permission) });

const revisionBytes = 17;
/** etcd creates these when it starts. */
const requiredBuckets = ["key", "meta", "lease", "auth", "authUsers", "authRoles"];

/** @throws DamageError */
export async function readEtcdSnapshot(file: SnapshotFile): Promise<Snapshot> {
  const bolt = openBolt(file);
  const missingBucket = requiredBuckets.find((name) => !bolt.hasBucket(name));
  if (missingBucket !== undefined)
    throw new DamageError(`it is a bbolt database, but lacks etcd's bucket "${missingBucket}"`);
  // A compaction removes deletions, so the last revision may be missing from the keys.
  let revision = readCompactedRevision(bolt);

  function* listVersions(): Generator<Located, void> {
    for (const { key, value, position } of bolt.readBucket("key")) {
      const modRevision = parseRevision(key);
      revision = Math.max(revision, modRevision);
      // `etcdutl snapshot restore --bump-revision` writes a revision without a key.
      if (value.length === 0) continue;
      const record = parseRecord(value);
      const isDeletion = key.length > revisionBytes;
      if (!isDeletion && record.modRevision !== modRevision)
        throw new DamageError(`the record of revision ${modRevision} is invalid`);
      const version = isDeletion ? { ...record, value: null } : record;
      yield { record: version, position, length: value.length };
    }
  }

  const keys = await indexKeys(listVersions());
  return {
    name: "etcd's snapshot",
    revision,
    index: 0,
    keys,
    parseRecord,
    leases: readLeases(bolt),
    users: readUsers(bolt),
    roles: readRoles(bolt),
    hadPermissions: [...bolt.readBucket("auth")].some(
      ({ key, value }) => key.toString() === "authEnabled" && value[0] !== 0,
    ),
    notes: file.hasChecksum
      ? []
      : [
          "The file has no checksum, so damage to its keys and values could not be detected. A copy of member/snap/db may also lack etcd's last writes. If that etcd can still run, prefer `etcdctl snapshot save`.",
        ],
  };
}

function readCompactedRevision(bolt: Bolt): number {
  const revisions = [...bolt.readBucket("meta")]
    .filter(({ key }) => ["scheduledCompactRev", "finishedCompactRev"].includes(key.toString()))
    .map(({ value }) => parseRevision(value));
  return Math.max(1, ...revisions);
}

function parseRevision(stored: Buffer): number {
  const marks = stored.toString("latin1", 8, 9) + stored.toString("latin1", revisionBytes);
  const isValid = stored.length >= revisionBytes && ["_", "_t"].includes(marks);
  if (!isValid) throw new DamageError("a revision is invalid");
  return Number(stored.readBigUInt64BE(0));
}

function parseRecord(stored: Buffer): Version {
  const { key, value, create_revision, mod_revision, version, lease } = parse(keyValue, stored);
  return {
    key,
    value,
    createRevision: create_revision,
    modRevision: mod_revision,
    version,
    lease: encodeLeaseId(lease),
    salt: noBytes,
    previous: null,
  };
}

function readLeases(bolt: Bolt): ReadonlyMap<Bytes, number> {
  return new Map(
    readMessages(bolt, "lease", storedLease).map(({ id, ttl }) => {
      if (id === 0n || ttl <= 0) throw new DamageError("a lease is invalid");
      return [encodeLeaseId(id), ttl];
    }),
  );
}

function readUsers(bolt: Bolt): ReadonlyMap<string, User> {
  return new Map(
    readMessages(bolt, "authUsers", storedUser).map(({ name, ...user }) => [name, user]),
  );
}

function readRoles(bolt: Bolt): ReadonlyMap<string, Role> {
  return new Map(
    readMessages(bolt, "authRoles", storedRole).map(({ name, permissions }) => [
      name,
      { permissions: permissions.map(({ permType: type, ...range }) => ({ type, ...range })) },
    ]),
  );
}

function readMessages<Value>(bolt: Bolt, bucket: string, schema: Message<Value>): readonly Value[] {
  return Array.from(bolt.readBucket(bucket), ({ value }) => parse(schema, value));
}

function parse<Value>(schema: Message<Value>, stored: Buffer): Value {
  try {
    return decode(schema, stored);
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    throw new DamageError(`a record is invalid (${error.message})`);
  }
}
