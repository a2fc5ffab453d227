/** The part of etcd's API that the simulated clients use, as plain data. Names are those of etcd's messages. */

export type KeyValue = {
  readonly key: string;
  readonly value: string;
  readonly create_revision: number;
  readonly mod_revision: number;
  readonly version: number;
  /** 0 for none. */
  readonly lease: number;
};

/** A deletion has only its key and `mod_revision`; the other fields are empty. */
export type WatchEvent = {
  readonly type: "PUT" | "DELETE";
  readonly kv: KeyValue;
  readonly prev_kv: KeyValue | null;
};

/** One key, or with `range_end` all keys from `key` up to it. */
export type Keys = { readonly key: string; readonly range_end?: string };

export type Range = Keys & {
  readonly kind: "range";
  readonly revision?: number;
  readonly limit?: number;
  readonly count_only?: boolean;
  readonly serializable?: boolean;
  /** Keys that are equal in this are sorted by name. */
  readonly sort_target?: "MOD" | "VALUE";
};
export type Put = {
  readonly kind: "put";
  readonly key: string;
  readonly value: string;
  readonly lease?: number;
  readonly ignore_value?: boolean;
  /** Does not ask for `prev_kv`. */
  readonly isBlind?: boolean;
};
export type Delete = Keys & Pick<Put, "isBlind"> & { readonly kind: "delete" };
export type Operation = Range | Put | Delete;

/** Passes if the key has this. A missing key has the `mod_revision` 0, and no value. */
export type Compare = { readonly key: string } & (
  | { readonly mod_revision: number }
  | { readonly value: string }
);

export type Txn = {
  readonly kind: "txn";
  readonly compare: readonly Compare[];
  readonly success: readonly Operation[];
  readonly failure: readonly Operation[];
};

export type Request =
  | Operation
  | Txn
  | { readonly kind: "compact"; readonly revision: number }
  | { readonly kind: "grant"; readonly lease: number; readonly ttl: number }
  | { readonly kind: "revoke" | "keep-alive" | "time-to-live"; readonly lease: number };

/** The found keys for a range. For a put or a deletion, the keys as they were before. */
export type Found = { readonly kvs: readonly KeyValue[]; readonly count: number };

export type Result = {
  readonly revision: number;
  readonly succeeded?: boolean;
  /** One for each operation. */
  readonly found?: readonly Found[];
  /** The time that a lease was granted for; 0 if it does not exist. */
  readonly ttl?: number;
  readonly leasedKeys?: readonly string[];
};

/** The refusals that depend on the store's content, by etcd's messages. */
export const refusals = {
  compacted: "etcdserver: mvcc: required revision has been compacted",
  future: "etcdserver: mvcc: required revision is a future revision",
  leaseNotFound: "etcdserver: requested lease not found",
  keyNotFound: "etcdserver: key not found",
  leaseExists: "etcdserver: lease already exists",
  noSpace: "etcdserver: mvcc: database space exceeded",
} as const;

export type Refusal = { readonly refused: string };

/** What a client learns from a call. */
export type Outcome =
  | (Result & { readonly remainingSeconds?: number })
  | Refusal
  /** The member could not serve the call, and reports that it had no effect. */
  | { readonly declined: string }
  /** The call may or may not take effect. */
  | { readonly unknown: string };

export function isReadOnly(request: Request): request is Range | Txn {
  if (request.kind !== "txn") return request.kind === "range";
  return [...request.success, ...request.failure].every(({ kind }) => kind === "range");
}

export function covers({ key, range_end }: Keys, candidate: string): boolean {
  return range_end === undefined ? candidate === key : key <= candidate && candidate < range_end;
}
