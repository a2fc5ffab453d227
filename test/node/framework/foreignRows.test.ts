/** Rows that root has written before the release that declares their table. */
import { expect, test } from "vitest";
import { readResult, toCallCommand, toRequest } from "../../../node/src/framework/command.ts";
import { type AnyService, service, table, z } from "../../../node/src/framework/service.ts";
import type { FieldOptions } from "../../../node/src/framework/tables.ts";
import { contract } from "../../../node/src/services/contracts/library.ts";
import { attestRowService } from "../../../node/src/stateMachine/attestRow.ts";
import { encodeRaiseVersion } from "../../../node/src/stateMachine/clusterVersion.ts";
import { create } from "../../../node/src/stateMachine/etcd/message.ts";
import { putRequest } from "../../../node/src/stateMachine/etcd/schema.ts";
import { wrapPut } from "../../../node/src/stateMachine/etcd/singlePut.ts";
import { encode } from "../../../node/src/stateMachine/etcd/wire.ts";
import { protectionKey } from "../../../node/src/stateMachine/owners/protectionRecord.ts";
import { type Bytes, toBytes } from "../../../node/src/store/bytes.ts";
import { copyWritten, writeNumber, writer } from "../../../node/src/store/codec.ts";
import { versionAt } from "../../../node/src/store/keyspace.ts";
import { writeRecord } from "../../../node/src/store/snapshot.ts";
import { spaces } from "../../../node/src/store/writes.ts";
import { copyStore, restoreStore } from "../../../node/src/testing/restoreStore.ts";
import { loneHost } from "../../support/loneStore.ts";
import { createMixedMembers, type MixedMembers } from "./mixedMembers.ts";

const origin = { caller: null, idempotencyKey: null };
const seatKey = "dstack-cluster/hall/seats/a";
const porch = service("porch", {});

function createHall(options: FieldOptions, notes: FieldOptions = {}) {
  return service("hall", { seats: table(z.int(), options), notes: table(z.int(), notes) })
    .query("GET /seats", ({ seats }) => Object.fromEntries(seats.entries()))
    .command("PUT /seats/:id", (c) => c.seats.set(c.params.id, 2));
}

const provable = createHall({ provable: true });
const withContract = createHall({});
contract(withContract, "escrow", { abi: [], bytecode: "0x00" });

function plant(first: AnyService, key = seatKey, clusterVersion?: number): MixedMembers {
  const cluster = createMixedMembers(first, clusterVersion);
  const request = create(putRequest, { key: toBytes(key), value: toBytes("1") });
  cluster.commit({ ...origin, service: "etcd/txn", command: wrapPut(encode(putRequest, request)) });
  return cluster;
}

function putSeat(cluster: MixedMembers) {
  const call = toCallCommand("PUT /seats/:id", {
    params: { id: "b" },
    query: null,
    body: undefined,
  });
  const outcome = cluster.commit(toRequest(provable, call, origin));
  const queued = cluster.runQueued().at(-1);
  return readResult(queued ?? (outcome?.kind === "applied" ? outcome.result : "500"));
}

const attest = (cluster: MixedMembers) =>
  cluster.commit({ ...origin, service: attestRowService, command: seatKey })?.kind;

/** Restores the clients' keys without the record of protection, as a backup of an early release has them. */
function restoreKeys(old: MixedMembers, into: MixedMembers, firstBatches: string[] = []): void {
  const seen = { term: 1, index: old.log.length, consistency: "local", ageMs: 0 } as const;
  const backup = copyStore({ ...old.read(), seen, nowMs: 0, chain: loneHost.cluster }, true);
  function execute(request: Uint8Array): string {
    const outcome = into.commit(request);
    return outcome?.kind === "applied" ? outcome.result : expect.unreachable();
  }
  const source = { contract: null, isSameChain: true, isSameContract: true };
  restoreStore({ ...backup, batches: [...firstBatches, ...backup.batches] }, execute, source);
}

test.each([
  ["a provable table", porch, provable, seatKey],
  ["a provable table that a later version adds", service("hall", {}), provable, seatKey],
  ["a public table beside a private one", porch, createHall({}, { private: true }), seatKey],
  ["a contract's address", porch, withContract, "dstack-cluster/hall/contractDeployments/1/escrow"],
])("root's rows stop the service: %s", (_, first, version, key) => {
  const cluster = plant(first, key);
  cluster.rollOut(version);
  cluster.elect(1);
  expect(putSeat(cluster)).toMatchObject({
    status: 503,
    body: expect.stringContaining(key.split("/")[2] ?? ""),
  });
  expect(cluster.list(2)).toBe("rows.foreign");
  expect(cluster.listStates()).toEqual(["foreign"]);
});

test("root's row has no proof, before or after the leader runs the service", () => {
  const cluster = plant(porch);
  cluster.restart(1, provable);
  expect(attest(cluster)).toBe("refused");
  cluster.rollOut(provable);
  expect(attest(cluster)).toBe("refused");
});

test("a release can accept loaded rows, and the next one guards them", () => {
  const cluster = plant(porch);
  cluster.rollOut(provable);
  cluster.rollOut(createHall({ provable: true, guarded: false }));
  cluster.rollOut(provable);
  expect([putSeat(cluster).status, cluster.list(), attest(cluster)]).toEqual([
    204,
    { a: 1, b: 2 },
    "applied",
  ]);
});

test("an ordinary service uses the rows that were loaded before it first ran", () => {
  const cluster = plant(porch);
  cluster.rollOut(createHall({}));
  expect(cluster.list()).toEqual({ a: 1 });
});

test("rows from a release that recorded no services stay usable after an upgrade", () => {
  const cluster = plant(porch, seatKey, 6);
  cluster.rollOut(provable);
  cluster.commit(encodeRaiseVersion(9));
  expect([putSeat(cluster).status, cluster.list()]).toEqual([204, { a: 1, b: 2 }]);
});

test("rows from a backup without the record stay usable", () => {
  const cluster = createMixedMembers(provable);
  restoreKeys(plant(porch), cluster);
  expect([putSeat(cluster).status, cluster.list()]).toEqual([204, { a: 1, b: 2 }]);
});

/** A batch of a backup, with one internal key. */
function encodeBatch({ read }: MixedMembers, key: Bytes, value: string): string {
  const record = versionAt(read().store.system, protectionKey, Number.POSITIVE_INFINITY);
  const output = writer();
  writeNumber(output, spaces.indexOf("system"), 1);
  writeRecord(output, { ...(record ?? expect.unreachable()), key, value: toBytes(value) });
  return Buffer.from(copyWritten(output)).toString("latin1");
}

test.each([
  ['[["hall",{"isPrivate":false,"guarded":[]}]]', { a: 1 }],
  ['[["porch",{"isPrivate":false,"guarded":[]}]]', "rows.foreign"],
])("the record %s of 0.7.0 decides whether the rows are the service's", (record, expected) => {
  const [old, cluster] = [plant(porch), createMixedMembers(provable)];
  restoreKeys(old, cluster, [encodeBatch(old, protectionKey, record)]);
  cluster.elect(1);
  expect(cluster.list()).toEqual(expected);
});

test("a restore does not write the statement of a proof", () => {
  const [old, cluster] = [plant(porch), createMixedMembers(provable)];
  const key = toBytes(`attested/${"x".repeat(32)}`);
  restoreKeys(old, cluster, [encodeBatch(old, key, "")]);
  expect(cluster.log.filter(({ payload }) => Buffer.from(payload).includes(key))).toEqual([]);
});
