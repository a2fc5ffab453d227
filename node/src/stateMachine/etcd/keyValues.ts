/** Converts key versions to etcd's `KeyValue`. A value that is stored in a file is read only when it is needed. */
import { type Bytes, noBytes, toBytes } from "../../store/bytes.ts";
import type { Steps } from "../../store/steps.ts";
import { StoredVersion, visitLoaded } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import type { KeyValue } from "./schema.ts";

/**
 * A `KeyValue` whose value is in a file. Call `readValues` before encoding it, or send it in a large response.
 * Otherwise the `value` getter blocks on the disk.
 */
export class StoredKeyValue implements KeyValue {
  readonly key: Bytes;
  readonly create_revision: number;
  readonly mod_revision: number;
  readonly version: number;
  readonly lease: bigint;
  readonly stored: StoredVersion;
  /** Set by `readValues`. */
  loadedValue: Bytes | null = null;
  /** Whether an encoder has read `value`. */
  isEncoded = false;

  constructor(stored: StoredVersion, key = stored.key) {
    this.key = key;
    this.create_revision = stored.createRevision;
    this.mod_revision = stored.modRevision;
    this.version = stored.version;
    this.lease = decodeLeaseId(stored.lease);
    this.stored = stored;
  }

  /** @throws ValueUnavailableError */
  get value(): Bytes {
    this.isEncoded = true;
    return this.loadedValue ?? this.stored.value;
  }
}

export function toKeyValue(version: Version, keysOnly = false): KeyValue {
  if (!keysOnly && version instanceof StoredVersion) return new StoredKeyValue(version);
  const { key, createRevision, modRevision, lease } = version;
  return {
    key,
    create_revision: createRevision,
    mod_revision: modRevision,
    version: version.version,
    value: (keysOnly ? null : version.value) ?? noBytes,
    lease: decodeLeaseId(lease),
  };
}

/** A copy whose key lacks its first part. Does not read the disk. */
export function withoutPrefix(kv: KeyValue, prefix: Bytes): KeyValue {
  const key = toBytes(kv.key.slice(prefix.length));
  if (!(kv instanceof StoredKeyValue)) return { ...kv, key };
  const copy = new StoredKeyValue(kv.stored, key);
  copy.loadedValue = kv.loadedValue;
  return copy;
}

/** The length of the key and the value. Does not read the disk. */
export function measureKeyValue(kv: KeyValue): number {
  return kv.key.length + (kv instanceof StoredKeyValue ? kv.stored.valueBytes : kv.value.length);
}

/** Caches the sizes of long lists. In a large store, each pass over such a list is slow because of CPU cache misses. */
const sizes = new WeakMap<readonly KeyValue[], number>();
const cachedLengthMin = 100;

/** @param bytes the result of `measureKeyValues`. The list must not change afterwards. */
export function cacheSize(kvs: readonly KeyValue[], bytes: number): void {
  if (kvs.length >= cachedLengthMin) sizes.set(kvs, bytes);
}

/** The total length of all keys and values, capped at `bytesMax`. */
export function measureKeyValues(kvs: readonly KeyValue[], bytesMax: number): number {
  const cached = sizes.get(kvs);
  if (cached !== undefined) return Math.min(cached, bytesMax);
  let bytes = 0;
  for (const kv of kvs) {
    bytes += measureKeyValue(kv);
    if (bytes >= bytesMax) return bytesMax;
  }
  return bytes;
}

export function isUnread(kv: KeyValue | null): kv is StoredKeyValue {
  return kv instanceof StoredKeyValue && kv.loadedValue === null;
}

/** Reads all values into memory. For responses of a few MiB at most. @throws ValueUnavailableError */
export function* readValues(kvs: readonly (KeyValue | null)[]): Steps<void> {
  const unread = kvs.filter(isUnread);
  if (unread.length === 0) return;
  let next = 0;
  yield* visitLoaded(
    unread.map(({ stored }) => stored),
    ({ value }) => {
      const kv = unread[next];
      if (kv !== undefined) kv.loadedValue = value;
      next += 1;
      return true;
    },
  );
}

/** @param lease 8 bytes, or empty */
export function decodeLeaseId(lease: Bytes): bigint {
  if (lease === "") return 0n;
  let id = 0n;
  for (let index = 0; index < lease.length; index += 1)
    id = (id << 8n) | BigInt(lease.charCodeAt(index));
  return BigInt.asIntN(64, id);
}

export function encodeLeaseId(id: bigint): Bytes {
  if (id === 0n) return toBytes("");
  const bits = BigInt.asUintN(64, id);
  const bytes = Array.from({ length: 8 }, (_, index) =>
    Number((bits >> BigInt(56 - 8 * index)) & 255n),
  );
  return toBytes(String.fromCharCode(...bytes));
}
