/** Random requests of a program in a namespace, as JSON. Their revisions are those of an etcd that has no other clients. */
import type { Random } from "../../../../scripts/lib/random.ts";

/** Among them are the ends of the key space, and names that mean something outside of a namespace. */
const names = [
  ...["\0", "\0\0", "/", "/a", "/a/b", "../x", "0", "a", "a\0", "a/", "b", "z", "\xff", "\xff\xff"],
  ...["dstack-cluster/counter", "dstack-cluster/.private/apps/x/"],
];

export type Drawing = {
  readonly random: Random;
  readonly leases: readonly string[];
  /** A revision that the neighbours have not compacted; 0 if there is none. */
  drawRevision(): number;
};

export function drawCall(drawing: Drawing): readonly [path: string, body: object] {
  const { random, leases } = drawing;
  const ID = random.pick(leases);
  const percent = random.integer(0, 99);
  if (percent < 30) return ["kv/put", drawPut(drawing)];
  if (percent < 52) return ["kv/range", drawRange(drawing)];
  if (percent < 60) return ["kv/deleterange", { ...drawKeys(random), prev_kv: random.chance(0.5) }];
  if (percent < 86) return ["kv/txn", drawTxn(drawing, 0)];
  if (percent < 92) return ["lease/grant", { ID, TTL: 3_000 }];
  if (percent < 95) return ["kv/lease/revoke", { ID }];
  return percent < 98 ? ["kv/lease/timetolive", { ID, keys: true }] : ["lease/leases", {}];
}

export function drawKeys(random: Random, mayBeOpen = true): { key: string; range_end?: string } {
  const key = btoa(random.pick(names));
  if (random.chance(0.5)) return { key };
  return {
    key,
    range_end: btoa(mayBeOpen && random.chance(0.4) ? "\0" : random.pick(names.slice(1))),
  };
}

/** No put lacks both its lease and its previous value, because in a transaction etcd reports the other of the two errors. */
function drawPut({ random, leases }: Drawing): object {
  if (random.chance(0.05)) return { key: drawKeys(random).key, ignore_value: true };
  return {
    key: random.chance(0.01) ? "" : drawKeys(random).key,
    prev_kv: random.chance(0.4),
    value: drawValue(random),
    ...(random.chance(0.2)
      ? { lease: random.pick(leases) }
      : { ignore_lease: random.chance(0.05) }),
  };
}

function drawValue(random: Random): string {
  return btoa(String(random.integer(0, 1e9)));
}

function drawRange({ random, drawRevision }: Drawing): object {
  const bound = `${random.pick(["min", "max"])}_${random.pick(["mod", "create"])}_revision`;
  return {
    ...drawKeys(random),
    limit: random.pick([0, 0, 1, 3]),
    keys_only: random.chance(0.15),
    count_only: random.chance(0.1),
    // Other targets have ties, whose order etcd leaves open.
    sort_target: random.pick(["KEY", "VALUE"]),
    sort_order: random.pick(["ASCEND", "DESCEND"]),
    revision: random.chance(0.3) ? drawRevision() : 0,
    [bound]: random.chance(0.2) ? drawRevision() : 0,
  };
}

function drawTxn(drawing: Drawing, depth: number): object {
  const drawSome = (draw: () => object) =>
    Array.from({ length: drawing.random.integer(0, 2) }, draw);
  return {
    compare: drawSome(() => drawCompare(drawing)),
    success: drawSome(() => drawOperation(drawing, depth)),
    failure: drawSome(() => drawOperation(drawing, depth)),
  };
}

function drawCompare({ random, leases, drawRevision }: Drawing): object {
  return {
    ...drawKeys(random),
    result: random.pick(["EQUAL", "GREATER", "LESS", "NOT_EQUAL"]),
    ...random.pick<object>([
      { target: "VERSION", version: random.integer(0, 2) },
      { target: "CREATE", create_revision: drawRevision() },
      { target: "MOD", mod_revision: drawRevision() },
      { target: "VALUE", value: drawValue(random) },
      { target: "LEASE", lease: random.pick(leases) },
    ]),
  };
}

function drawOperation(drawing: Drawing, depth: number): object {
  const { random } = drawing;
  const kind = random.pick(["put", "range", "delete", "txn"]);
  if (kind === "range") return { request_range: drawRange(drawing) };
  // Only etcd accepts a put within an open-ended deletion. docs/build/private-state.md lists that difference.
  if (kind === "delete")
    return { request_delete_range: { ...drawKeys(random, false), prev_kv: true } };
  if (kind === "txn" && depth < 2) return { request_txn: drawTxn(drawing, depth + 1) };
  return { request_put: drawPut(drawing) };
}
