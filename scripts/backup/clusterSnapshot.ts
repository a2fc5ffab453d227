/** Reads the file that `etcdctl snapshot save` gets from this cluster. node/src/store/snapshot.ts has its layout. */
import { z } from "zod";
import { leaseRecordKey, parseLeaseKey } from "../../node/src/stateMachine/etcd/leases.ts";
import { rolePrefix, userPrefix } from "../../node/src/stateMachine/etcd/rights.ts";
import { permissionsKey } from "../../node/src/stateMachine/etcd/snapshotKeys.ts";
import { type Bytes, noBytes, toBytes } from "../../node/src/store/bytes.ts";
import { type Reader, reader, readNumber } from "../../node/src/store/codec.ts";
import { readRecord } from "../../node/src/store/snapshot.ts";
import type { Version } from "../../node/src/store/version.ts";
import { readJson } from "../lib/readJson.ts";
import { servicesPrefix } from "../store/leftOut.ts";
import { DamageError } from "./frames.ts";
import type { SnapshotFile } from "./snapshotFile.ts";
import { indexKeys, type KeyIndex, type Located, type Snapshot } from "./snapshotSource.ts";

type Cursor = {
  /** Where the next read begins. */
  position(): number;
  read<Value>(parse: (input: Reader) => Value): Value;
};

/** The second size holds any record, because a record is smaller than a log entry. */
const windowSizes = [1_048_576, 8 * 1_048_576];

const bytesSchema = z.string().transform(toBytes);
const userSchema = z.object({ password: z.string(), roles: z.array(z.string()) });
const roleSchema = z.object({
  permissions: z.array(
    z.object({
      type: z.enum(["READ", "WRITE", "READWRITE"]),
      key: bytesSchema,
      range_end: bytesSchema,
    }),
  ),
});

/** @throws DamageError */
export async function readClusterSnapshot(file: SnapshotFile): Promise<Snapshot> {
  if (!file.hasChecksum) throw new DamageError("its end is missing");
  const cursor = createCursor(file);
  const [, revision = 0, systemRevision = 0] = cursor.read((input) =>
    [1, 6, 6, 6].map((size) => readNumber(input, size)),
  );
  const internal = Array.from(readList(cursor), ({ record }) => record);

  function* listVersions(): Generator<Located, void> {
    yield* readList(cursor);
    yield* readList(cursor);
  }

  const keys = await indexKeys(listVersions());
  const permissions = internal.find(({ key }) => key === permissionsKey)?.value ?? null;
  return {
    name: "a cluster's snapshot",
    revision,
    // Nearly every log entry raises one of the two revisions. The bump covers the others.
    index: revision + systemRevision,
    keys,
    parseRecord: (stored) => ({ ...readRecord(reader(stored)), salt: noBytes }),
    leases: parseLeases(internal),
    users: parseAuthRecords(internal, userPrefix, userSchema),
    roles: parseAuthRecords(internal, rolePrefix, roleSchema),
    hadPermissions: permissions !== null && permissions !== "off",
    notes: describeGaps(keys, permissions !== null),
  };
}

function createCursor(file: SnapshotFile): Cursor {
  let [start, input] = [0, reader(new Uint8Array(0))];
  const position = () => start + input.offset;
  return {
    position,
    read(parse) {
      const from = position();
      let value = parse(input);
      for (const size of windowSizes) {
        if (!input.failed) break;
        [start, input] = [from, reader(file.readAt(from, Math.min(size, file.bytes - from)))];
        value = parse(input);
      }
      if (input.failed) throw new DamageError("a record is invalid");
      return value;
    },
  };
}

function* readList(cursor: Cursor): Generator<Located, void> {
  for (;;) {
    const mark = cursor.read((input) => readNumber(input, 1));
    if (mark === 0) return;
    if (mark !== 1) throw new DamageError("a record is invalid");
    const position = cursor.position();
    const record = cursor.read(readRecord);
    yield { record, position, length: cursor.position() - position };
  }
}

function parseLeases(internal: readonly Version[]): ReadonlyMap<Bytes, number> {
  const records = internal.filter(({ key }) => key.startsWith(leaseRecordKey(noBytes)));
  return new Map(
    records.map(({ key, value }) => [parseLeaseKey(key), parse(value, z.int().min(0))]),
  );
}

function parseAuthRecords<Value>(
  internal: readonly Version[],
  prefix: Bytes,
  schema: z.ZodType<Value>,
): ReadonlyMap<string, Value> {
  const records = internal.filter(({ key }) => key.startsWith(prefix));
  return new Map(
    records.map(({ key, value }) => [
      parse(key.slice(prefix.length), z.string()),
      parse(value, schema),
    ]),
  );
}

function parse<Value>(json: string | null, schema: z.ZodType<Value>): Value {
  const parsed = readJson(json ?? "", schema);
  if (!parsed.ok) throw new DamageError(`an internal key is invalid: ${parsed.problem}`);
  return parsed.value;
}

function describeGaps(keys: KeyIndex, hasInternalKeys: boolean): readonly string[] {
  const hasPrefix = (prefix: string) => [...keys.keys()].some((key) => key.startsWith(prefix));
  const notes = [
    !hasInternalKeys &&
      "The file is from an earlier release. It has no users, roles or leases, and does not record whether permissions were on. Unless they are on in this cluster, anyone who reaches it can now read and write all keys. Add the users and roles again, and run `etcdctl auth enable`.",
    "A snapshot has no idempotency keys, so a request that is repeated now is executed again. For a complete copy, use `dstack-cluster backup`.",
    hasPrefix(servicesPrefix) &&
      "The tables of services are restored as if they came from another chain, and without timers or effects. The built-in services have set their timers again. Other pending work, such as a payout or a timer of your own service, does not happen.",
    hasPrefix(servicesPrefix) &&
      "Under a new contract, services have other secrets and wallets, and workloads have no roles. Fund the new wallets, and give the roles again with `dstack-cluster workload`.",
    hasPrefix(`${servicesPrefix}content/files/`) &&
      "A snapshot lists the uploaded files, but does not contain them. Upload them again.",
  ];
  return notes.filter((note) => note !== false);
}
