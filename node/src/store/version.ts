/** One version of a key. */
import type { Bytes } from "./bytes.ts";

/** A key's value from one revision until its next version. */
export type Version = {
  readonly key: Bytes;
  /** null for a deletion. Reading it may read the disk: see storedValues.ts. */
  readonly value: Bytes | null;
  /** The revision of the put that created the key. */
  readonly createRevision: number;
  readonly modRevision: number;
  /** The number of puts since the key was created, from 1; 0 for a deletion. */
  readonly version: number;
  /** 8 bytes; empty without a lease. */
  readonly lease: Bytes;
  /** Hashed together with the value: see writes.ts. */
  readonly salt: Bytes;
  /** The version that this one replaced; null if there was none, or it is compacted. */
  previous: Version | null;
};
