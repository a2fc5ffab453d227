import * as fc from "fast-check";
import { expect, test } from "vitest";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import { toRequest } from "../../../../node/src/framework/command.ts";
import { createLookup } from "../../../../node/src/stateMachine/etcd/rights.ts";
import type { Handler } from "../../../../node/src/stateMachine/handlerTypes.ts";
import { readAccount } from "../../../../node/src/stateMachine/owners/ledger.ts";
import {
  findOwner,
  findRowKind,
  type Owner,
  rowKinds,
} from "../../../../node/src/stateMachine/owners/rowKinds.ts";
import { listOwners } from "../../../../node/src/stateMachine/owners/shares.ts";
import { noBytes, toBytes } from "../../../../node/src/store/bytes.ts";
import { memorySize, visitKeys } from "../../../../node/src/store/keyspace.ts";
import type { Store } from "../../../../node/src/store/store.ts";
import { type SpaceName, spaces } from "../../../../node/src/store/writes.ts";
import { app, appOwner, below, prefix, put } from "../../../support/privateState.ts";
import { createCurrentMachine, storeOptions } from "../../../support/storeCommands.ts";
import { createTenants, type Tenants } from "./tenants.ts";

const origin = { caller: null, idempotencyKey: null };
const duty = '{"service":"shop","name":"n"}';
const rows: (readonly [space: SpaceName, key: string, owner: string, value?: string])[] = [
  ["data", "greeting", "clients"],
  ["data", "dstack-cluster/counter", "clients"],
  ["data", "dstack-cluster/shop/items/1", "services/shop"],
  ["data", "dstack-cluster/.private/tables/shop/cards/1", "services/shop"],
  ["data", `${prefix}seed`, appOwner],
  ["data", "dstack-cluster/.private/planted", "clients"],
  ["system", "idempotency/key/a", "responses"],
  ["system", "idempotency/anonymous/order/1", "anonymous-responses"],
  ["system", "lease/record/ordinary", "clients"],
  ["system", "lease/key/ordinarygreeting", "clients"],
  ["system", "private/lease/of-a-bot", appOwner, prefix],
  ["system", "lease/record/of-a-bot", appOwner],
  ["system", "lease/renewed/of-a-bot", appOwner],
  ["system", `lease/key/of-a-bot${prefix}lock`, appOwner],
  ["system", "private/call/shop/0000000000000001/", "services/shop"],
  ["system", "service/timer/1", "services/shop", duty],
  ["system", "service/effect/1", "services/shop", duty],
  ["system", "service/sent/1/1", "services/shop"],
  ["system", "service/nonce/shop@2", "services/shop"],
  ["system", "service/charge/data/dstack-cluster/shop/items/1", "anonymous"],
  ["system", 'auth/user/"ada"', "clients"],
  ["system", 'auth/role/"shop"', "clients"],
  // Only the members, root or the contract's owner can add rows of these kinds.
  ["system", "alarm/noSpace", "cluster"],
  ["system", "auth/enabled", "cluster"],
  ["system", "auth/secret", "cluster"],
  ["system", "auth/used/01000000/password/token", "cluster"],
  ["system", "backup/last", "cluster"],
  ["system", "clusterVersion", "cluster"],
  ["system", "compaction", "cluster"],
  ["system", "drop/services/shop", "cluster"],
  ["system", "lease/checkpoint", "cluster"],
  ["system", "memberFormats", "cluster"],
  ["system", "anchorBudgets", "cluster"],
  ["system", "attested/hash", "cluster"],
  ["system", "privateGrants/start", "cluster"],
  ["system", "privateLimit/tables/shop", "cluster"],
  ["system", "privateState", "cluster"],
  ["system", "protection", "cluster"],
  ["system", "restore/progress", "cluster"],
];

test("every kind of stored row has an owner", () => {
  const values = new Map(rows.map(([, key, , value = ""]) => [key, toBytes(value)]));
  const lookup = (key: string) => values.get(key) ?? null;
  for (const [space, key, owner] of rows)
    expect(findOwner(space, { key: toBytes(key), value: lookup(key) }, lookup), key).toBe(owner);
  const listed = new Set(rows.map(([space, key]) => findRowKind(space, toBytes(key))));
  expect(listed).toEqual(new Set([...rowKinds.data, ...rowKinds.system]));
});

test("a row of a kind without an owner cannot be written", () => {
  const write: Handler = ({ put: putRow }) => {
    putRow("system", toBytes("service/cache/1"), noBytes);
    return { kind: "applied", result: "" };
  };
  const machine = createCurrentMachine({ ...storeOptions, handlers: { write } });
  const position = { index: 1, term: term(1), timeMs: 0 };
  expect(machine.propose({ ...origin, service: "write", command: "" }, position)).toMatchObject({
    fault: { reason: expect.stringContaining("has no owner") },
  });
});

function findEffect({ list }: Tenants): string {
  return (
    list("system")
      .find(({ key }) => key.startsWith("service/effect/"))
      ?.key.split("/")[2] ?? ""
  );
}

const hook = { name: "dead-hook" };
const actions: readonly ((cluster: Tenants, id: string) => unknown)[] = [
  ({ ask }, ID) => ask("lease/grant", { ID, TTL: "900" }, app),
  ({ ask }, ID) => ask("lease/grant", { ID, TTL: "5" }),
  ({ ask }, ID) => ask("lease/revoke", { ID }, app),
  ({ ask }, id) => ask("kv/put", put(`${prefix}lock`, id, id), app),
  ({ ask }, id) => ask("kv/put", put(`open/${id}`, id, id), app),
  ({ ask }) => ask("kv/deleterange", below(prefix), app),
  ({ call }, id) => call("POST /orders", { text: id }, { idempotencyKey: id }),
  ({ call }, id) => call("PUT /pins/:name", { pin: id, secret: id }, { name: id }),
  (cluster, id) =>
    cluster.execute(
      toRequest(hook, ["sent", findEffect(cluster), 1, [{ nonce: Number(id) }]], origin),
    ),
  (cluster) => cluster.execute(toRequest(hook, ["effect", findEffect(cluster), null], origin)),
  ({ drop }) => drop("services/dead-hook", "all"),
  ({ loseNextEntry }) => loseNextEntry(),
];

function expectTrueTotals(store: Store): void {
  const newest = Number.POSITIVE_INFINITY;
  const counted = new Map<Owner, number>(listOwners(store).map((owner) => [owner, 0]));
  for (const space of spaces) {
    visitKeys(store[space], { from: noBytes, to: null }, newest, (row) => {
      const owner = findOwner(space, row, createLookup(store, newest));
      counted.set(owner, (counted.get(owner) ?? 0) + memorySize(row));
      return true;
    });
  }
  for (const [owner, bytes] of counted) expect(readAccount(store, owner).bytes, owner).toBe(bytes);
}

test("the owners' totals equal a recount after any writes and lost entries", async () => {
  const step = fc.tuple(fc.constantFrom(...actions), fc.constantFrom("1", "2"));
  const property = fc.property(fc.array(step, { minLength: 30 }), async (steps) => {
    const cluster = createTenants();
    for (const [action, id] of steps) {
      await Promise.allSettled([(async () => await action(cluster, id))()]);
      expectTrueTotals(cluster.leader.store());
    }
    expectTrueTotals(cluster.follower.store());
  });
  await fc.assert(property, { numRuns: 20 });
});
