/**
 * What etcd's API must return, on one machine that never fails. It is written from etcd's documentation, imports
 * nothing from the node, and forgets nothing: a compaction only changes a number.
 */
import {
  covers,
  type Found,
  type Keys,
  type KeyValue,
  type Operation,
  type Range,
  type Refusal,
  type Request,
  type Result,
  refusals,
  type Txn,
  type WatchEvent,
} from "./api.ts";

type Chosen = {
  readonly operations: readonly Operation[];
  readonly branch: Pick<Result, "succeeded">;
};

export class EtcdModel {
  revision = 1;
  compacted = 0;
  /** The seconds for which each lease was granted. */
  readonly leases = new Map<number, number>();
  readonly #eventsByKey = new Map<string, WatchEvent[]>();
  readonly #eventsByRevision = new Map<number, WatchEvent[]>();
  #sortedKeys: string[] = [];

  execute(request: Request): Result | Refusal {
    if (request.kind === "compact") return this.#compact(request.revision);
    if (request.kind === "grant") {
      if (this.leases.has(request.lease)) return { refused: refusals.leaseExists };
      this.leases.set(request.lease, request.ttl);
      return { revision: this.revision, ttl: request.ttl };
    }
    if ("key" in request || request.kind === "txn") return this.#transact(request);
    const ttl = this.leases.get(request.lease) ?? 0;
    if (request.kind === "keep-alive") return { revision: this.revision, ttl };
    const leasedKeys = this.list({ key: "", range_end: "~" }, this.revision)
      .filter(({ lease }) => lease === request.lease)
      .map(({ key }) => key);
    if (request.kind === "time-to-live") return { revision: this.revision, ttl, leasedKeys };
    if (!this.leases.delete(request.lease)) return { refused: refusals.leaseNotFound };
    const next = this.revision + 1;
    for (const key of leasedKeys) this.#write({ kind: "delete", key }, next);
    return { revision: this.revision };
  }

  /** The response of a member that is at `revision`, and has compacted nothing. */
  read(request: Range | Txn, revision: number): Result {
    const { operations, branch } = this.choose(request, revision);
    const ranges = operations.filter((operation) => operation.kind === "range");
    return { revision, ...branch, found: ranges.map((range) => this.#range(range, revision)) };
  }

  /** The operations that a request executes at `revision`. */
  choose(request: Operation | Txn, revision: number): Chosen {
    if (request.kind !== "txn") return { operations: [request], branch: {} };
    const succeeded = request.compare.every((compare) => {
      const kv = this.#get(compare.key, revision);
      return "value" in compare
        ? kv?.value === compare.value
        : (kv?.mod_revision ?? 0) === compare.mod_revision;
    });
    return { operations: succeeded ? request.success : request.failure, branch: { succeeded } };
  }

  findRefusal(operations: readonly Operation[]): Refusal | null {
    for (const operation of operations) {
      const lease = operation.kind === "put" ? (operation.lease ?? 0) : 0;
      if (lease !== 0 && !this.leases.has(lease)) return { refused: refusals.leaseNotFound };
      const needsKey = operation.kind === "put" && operation.ignore_value === true;
      if (needsKey && this.#get(operation.key, this.revision) === null)
        return { refused: refusals.keyNotFound };
    }
    for (const operation of operations) {
      const revision = operation.kind === "range" ? (operation.revision ?? 0) : 0;
      if (revision > this.revision) return { refused: refusals.future };
      if (revision > 0 && revision < this.compacted) return { refused: refusals.compacted };
    }
    return null;
  }

  list(keys: Keys, revision: number): KeyValue[] {
    const names = keys.range_end === undefined ? [keys.key] : this.#sortedKeys;
    return names.flatMap((key) => (covers(keys, key) ? (this.#get(key, revision) ?? []) : []));
  }

  /** The changes of these keys after one revision and up to another, in order. */
  events(keys: Keys, after: number, upTo: number): WatchEvent[] {
    const events: WatchEvent[] = [];
    for (let revision = after + 1; revision <= upTo; revision += 1) {
      for (const event of this.#eventsByRevision.get(revision) ?? []) {
        if (covers(keys, event.kv.key)) events.push(event);
      }
    }
    return events;
  }

  #compact(revision: number): Result | Refusal {
    if (revision <= this.compacted) return { refused: refusals.compacted };
    if (revision > this.revision) return { refused: refusals.future };
    this.compacted = revision;
    return { revision: this.revision };
  }

  #transact(request: Operation | Txn): Result | Refusal {
    const { operations, branch } = this.choose(request, this.revision);
    const refusal = this.findRefusal(operations);
    if (refusal !== null) return refusal;
    const next = this.revision + 1;
    const found = operations.map((operation) =>
      operation.kind === "range" ? this.#range(operation, next) : this.#write(operation, next),
    );
    return { revision: this.revision, ...branch, found };
  }

  #range(range: Range, newest: number): Found {
    const all = this.list(range, range.revision || newest);
    if (range.sort_target === "MOD") all.sort((a, b) => a.mod_revision - b.mod_revision);
    if (range.sort_target === "VALUE")
      all.sort((a, b) => Number(a.value > b.value) - Number(a.value < b.value));
    return { kvs: range.count_only ? [] : all.slice(0, range.limit), count: all.length };
  }

  #write(operation: Exclude<Operation, Range>, revision: number): Found {
    const before = this.list(operation, revision);
    if (operation.kind === "put") {
      const [prev_kv = null] = before;
      const kv = {
        key: operation.key,
        value: (operation.ignore_value ? prev_kv?.value : undefined) ?? operation.value,
        create_revision: prev_kv?.create_revision ?? revision,
        mod_revision: revision,
        version: (prev_kv?.version ?? 0) + 1,
        lease: operation.lease ?? 0,
      };
      this.#record({ type: "PUT", kv, prev_kv });
    } else {
      const empty = { value: "", create_revision: 0, mod_revision: revision, version: 0, lease: 0 };
      for (const prev_kv of before) {
        this.#record({ type: "DELETE", kv: { key: prev_kv.key, ...empty }, prev_kv });
      }
    }
    if (operation.isBlind) return { kvs: [], count: operation.kind === "put" ? 0 : before.length };
    return { kvs: before, count: before.length };
  }

  #record(event: WatchEvent): void {
    const { key, mod_revision } = event.kv;
    if (!this.#eventsByKey.has(key)) this.#sortedKeys = [...this.#sortedKeys, key].sort();
    append(this.#eventsByKey, key, event);
    append(this.#eventsByRevision, mod_revision, event);
    this.revision = mod_revision;
  }

  #get(key: string, revision: number): KeyValue | null {
    const last = this.#eventsByKey.get(key)?.findLast(({ kv }) => kv.mod_revision <= revision);
    return last?.type === "PUT" ? last.kv : null;
  }
}

function append<Key, Item>(lists: Map<Key, Item[]>, key: Key, item: Item): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}
