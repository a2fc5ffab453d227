/** How the node's interfaces read and write the store. */
import type { Term } from "../../consensus/state/ids.ts";
import type { ReadPoint } from "../../framework/service.ts";
import type { Lookup } from "../../stateMachine/etcd/rights.ts";
import type { Usage } from "../../stateMachine/quota.ts";
import type { Request } from "../../stateMachine/request.ts";
import type { Shares } from "../../stateMachine/shares.ts";
import type { Bytes } from "../../store/bytes.ts";
import type { Listing } from "../../store/snapshot.ts";
import type { Moment, Store } from "../../store/store.ts";

/**
 * "uncommitted" includes all entries that this node holds, even entries that may never be committed. After a quorum has
 * lost its disks, this is the best data still available.
 */
export type Consistency = "linearizable" | "local" | "uncommitted";

/** Reads the store as of `at`. `lookup` reads its users, roles and permissions. */
export type StoreReader<Value> = (store: Store, at: Moment, lookup: Lookup) => Value;

/** Like `StoreReader`, but also receives the `ReadPoint` of the read. */
export type Query<Value> = (
  ...args: [...Parameters<StoreReader<Value>>, readPoint: ReadPoint]
) => Value;

export type ReadOptions = {
  /** A linearizable read waits for a leader. Pass false if the caller has a deadline of its own. */
  readonly waitsForLeader?: boolean;
  /** Which of this member's acknowledged writes a local read waits for; by default all. See calls/ownWrites.ts. */
  readonly awaits?: "all" | "auth" | "briefly";
};

/** Access to the store for services with an interface of their own. Calls reject like those of `NodeApi`. */
export type StoreAccess = {
  /**
   * Sends a request to the leader for execution. The response has one character per byte, like the command.
   *
   * @param signal if it aborts before the request is in the log or on its way to the leader, the request is dropped
   * @param beforeWrite runs just before the leader is chosen; if it throws, the request is not sent
   */
  executeRequest(
    request: Omit<Request, "idempotencyKey"> & Partial<Request>,
    signal: Pick<AbortSignal, "aborted">,
    beforeWrite?: () => void,
  ): Promise<CommandResult>;
  /** A local read sees the writes that this member has acknowledged. Unless it waits for one, `read` runs at once. */
  read<Value>(
    consistency: Consistency,
    read: StoreReader<Value>,
    options?: ReadOptions,
  ): Promise<Value>;
  /**
   * Calls `listener` whenever more entries are committed here.
   * @returns a function that unsubscribes
   */
  subscribe(listener: () => void): () => void;
  size(): StoreSize;
  /** When a lease ends, by `performance.now()`; null unless this member leads and tracks the lease's time. */
  readonly leaseEndMs?: (lease: Bytes) => number | null;
  /** All clients' keys as committed here, to be encoded in the layout of snapshot.ts. */
  copy(): Promise<StoreCopy>;
};

/**
 * Approximate bytes in memory and in files together. `liveBytes` excludes replaced versions and deletions. When `liveBytes`
 * exceeds the quota, the leader refuses to write keys, but still deletes them.
 */
export type StoreSize = Usage & {
  readonly memory: Usage;
  readonly disk: Usage;
  readonly shares: Shares;
  readonly isFull: boolean;
  /** The number of clients' keys. */
  readonly keyCount: number;
};

/** Call `release` when the copy has been sent. Until then its files are kept. */
export type StoreCopy = { readonly listing: Listing; readonly release: () => void };

/** The result of a command, and the log index at which it took effect. */
export type CommandResult = {
  readonly index: number;
  readonly term: Term;
  readonly result: string;
};
