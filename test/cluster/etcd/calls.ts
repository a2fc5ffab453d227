/** Random calls of etcd's API, on few keys, so that they affect one another. */
import * as fc from "fast-check";

export type Call = readonly [path: string, body: object];

const base64 = (text: string) => Buffer.from(text).toString("base64");
const optional = <Value>(value: fc.Arbitrary<Value>) => fc.option(value, { nil: undefined });
const flag = optional(fc.boolean());
/** Mostly a normal value, and sometimes one that no client should send. */
const often = <Value>(usual: fc.Arbitrary<Value>, odd: fc.Arbitrary<Value>) =>
  fc.oneof({ weight: 30, arbitrary: usual }, odd);
const huge = "9223372036854775807";
const key = often(fc.constantFrom("a", "b", "ba", "c", "d"), fc.constantFrom("", "\0", "\xff")).map(
  base64,
);
const end = optional(fc.constantFrom("", "b", "c").map(base64));
const value = fc.constantFrom("", "1", "2", "xyz").map(base64);
const revision = often(
  fc.integer({ min: 0, max: 40 }).map(String),
  fc.constantFrom("-1", "5000", huge),
);
const lease = often(fc.constantFrom("0", "0", "7", "8", "99"), fc.constantFrom("-7", huge));

const range = fc.record({
  key,
  range_end: optional(fc.constantFrom("", "b", "c", "\0").map(base64)),
  limit: optional(often(fc.constantFrom("0", "1", "2"), fc.constantFrom("-1", huge))),
  revision: optional(revision),
  sort_order: optional(fc.constantFrom("NONE", "ASCEND", "DESCEND")),
  sort_target: optional(fc.constantFrom("KEY", "VERSION", "CREATE", "MOD", "VALUE")),
  keys_only: flag,
  count_only: flag,
  min_mod_revision: optional(revision),
  max_mod_revision: optional(often(fc.constant("0"), revision)),
  min_create_revision: optional(often(fc.constant("0"), revision)),
  max_create_revision: optional(revision),
});
const put = fc.oneof(
  { weight: 4, arbitrary: fc.record({ key, value: optional(value), lease, prev_kv: flag }) },
  fc.record({ key, ignore_value: fc.constant(true), prev_kv: flag, value: optional(value) }),
  fc.record({ key, value, ignore_lease: fc.constant(true), prev_kv: flag, lease }),
);
const deletion = fc.record({ key, range_end: end, prev_kv: flag });

const result = fc.constantFrom("EQUAL", "GREATER", "LESS", "NOT_EQUAL");
const compare = fc.oneof(
  fc.record({
    key,
    range_end: end,
    result,
    target: fc.constant("VERSION"),
    version: fc.constantFrom("0", "1", "2"),
  }),
  fc.record({ key, result, target: fc.constant("VALUE"), value }),
  fc.record({ key, range_end: end, result, target: fc.constant("MOD"), mod_revision: revision }),
  fc.record({ key, result, target: fc.constant("CREATE"), create_revision: revision }),
  fc.record({ key, result, target: fc.constant("LEASE"), lease }),
  // No value to compare with, or one of the wrong kind.
  fc.record({
    key,
    result,
    target: fc.constantFrom("VERSION", "VALUE", "MOD"),
    lease: optional(lease),
  }),
);
const { txn } = fc.letrec<{ op: object; txn: object }>((tie) => ({
  op: fc.oneof(
    { depthSize: "small" },
    fc.record({ request_range: range }),
    fc.record({ request_put: put }),
    fc.record({ request_delete_range: deletion }),
    fc.record({ request_txn: tie("txn") }),
    often(fc.record({ request_put: put }), fc.constant({})),
  ),
  txn: fc.record({
    compare: fc.array(compare, { maxLength: 2 }),
    success: fc.array(tie("op"), { maxLength: 3 }),
    failure: fc.array(tie("op"), { maxLength: 3 }),
  }),
}));

const ID = often(fc.constantFrom("7", "8"), fc.constantFrom("99", "-7", huge));
const TTL = often(fc.constant("1000"), fc.constantFrom("9000000000", "9000000001", huge));
const to = (path: string, body: fc.Arbitrary<object>): fc.Arbitrary<Call> =>
  fc.tuple(fc.constant(path), body);

const name = often(fc.constantFrom("anna", "bert"), fc.constantFrom("", "ä b", "root"));
/** One permission per key: with several, etcd may keep the same one twice. */
const permission = fc.record({
  permType: optional(fc.constantFrom("READ", "WRITE", "READWRITE")),
  // etcd 3.5 refuses an empty key, and one after the range's end. docs/build/etcd-api.md lists that difference.
  key: fc.constantFrom("\0", "a", "b", "ba", "c", "d").map(base64),
  range_end: fc.constant(base64("e")),
});
/** Permissions cannot be enabled here, because there is no user `root`. */
const managing = fc.oneof(
  to("auth/enable", fc.constant({})),
  to("auth/disable", fc.constant({})),
  to("auth/authenticate", fc.record({ name, password: name })),
  to("auth/user/add", fc.record({ name: name.filter((each) => each !== "root"), password: name })),
  to("auth/user/get", fc.record({ name })),
  to("auth/user/list", fc.constant({})),
  to("auth/user/delete", fc.record({ name })),
  to("auth/user/changepw", fc.record({ name, password: name })),
  to("auth/user/grant", fc.record({ user: name, role: name })),
  to("auth/user/revoke", fc.record({ name, role: name })),
  to("auth/role/add", fc.record({ name })),
  to("auth/role/get", fc.record({ role: name })),
  to("auth/role/list", fc.constant({})),
  to("auth/role/delete", fc.record({ role: name })),
  to("auth/role/grant", fc.record({ name, perm: permission })),
  to("auth/role/revoke", fc.record({ role: name, key, range_end: fc.constant(base64("e")) })),
);

export const anyCall = fc.oneof(
  { weight: 4, arbitrary: to("kv/put", put) },
  { weight: 3, arbitrary: to("kv/range", range) },
  { weight: 2, arbitrary: to("kv/deleterange", deletion) },
  { weight: 5, arbitrary: to("kv/txn", txn) },
  // Never revision 0: etcd accepts that once, before anything is compacted, and refuses it from then on.
  to(
    "kv/compaction",
    fc.record({
      revision: often(fc.integer({ min: 1, max: 40 }).map(String), revision).filter(
        (each) => each !== "0",
      ),
    }),
  ),
  to("lease/grant", fc.record({ ID, TTL })),
  to("kv/lease/revoke", fc.record({ ID })),
  to("lease/leases", fc.constant({})),
  managing,
);
