import { expect, test } from "vitest";
import { service, table, z } from "../../../node/src/framework/service.ts";
import type { FieldOptions } from "../../../node/src/framework/tables.ts";
import { listLeftBehind } from "../../../node/src/framework/versions.ts";
import {
  encodeRaiseVersion,
  newestVersion,
  oldestVersion,
} from "../../../node/src/stateMachine/clusterVersion.ts";
import { hasRows } from "../../../node/src/stateMachine/owners/layout.ts";
import { protectionKey } from "../../../node/src/stateMachine/owners/protectionRecord.ts";
import { noBytes, toBytes } from "../../../node/src/store/bytes.ts";
import { encodeWrites, type SpaceName } from "../../../node/src/store/writes.ts";
import { createBackupCluster } from "../../support/backupCluster.ts";
import { storeOptions } from "../../support/storeCommands.ts";
import { createHall, createMixedMembers, type MixedMembers } from "./mixedMembers.ts";

const seat = z.object({ guest: z.string() });
const [open, hidden] = [createHall(seat), createHall(seat, { private: true })];
const put = "PUT /seats/:id";
const publicPrefix = toBytes("dstack-cluster/hall/seats/");
const ada = { a0: { guest: "Ada" } };

function createFilled(rowCount = 1, clusterVersion = newestVersion): MixedMembers {
  const cluster = createMixedMembers(open, clusterVersion);
  for (let nth = 0; nth < rowCount; nth += 1) cluster.call(put, `a${nth}`, { guest: "Ada" });
  return cluster;
}

/** Appends an entry as an earlier release wrote it. The members read it when they restart. */
function append({ log }: MixedMembers, space: SpaceName, key: string, value: string): void {
  const write = {
    kind: "put",
    space,
    key: toBytes(key),
    value: toBytes(value),
    lease: noBytes,
    salt: storeOptions.makeSalt(),
  } as const;
  const last = log.at(-1) ?? expect.unreachable();
  log.push({
    ...last,
    index: last.index + 1,
    payload: encodeWrites([write], storeOptions.sha256).slice(),
  });
}

test("a move keeps every row across lost entries, new leaders, restarts and a full store", () => {
  const cluster = createFilled(201);
  const rows = cluster.list();
  const { data: revision } = cluster.read().at;
  cluster.state.quotaBytes = 1_000;
  cluster.rollOut(hidden);
  let entryCount = 0;
  for (; cluster.listStates().length > 0; entryCount += 1) {
    expect(cluster.call(put, "a0", { guest: "Bob" }).code).toBe("rows.moving");
    expect(cluster.list()).toEqual(entryCount === 0 ? rows : "rows.moving");
    cluster.moveOnce(true);
    cluster.elect(entryCount % 3);
    cluster.restart(1, hidden);
    expect(cluster.moveOnce()).toBe(true);
  }
  expect(entryCount).toBe(5);
  expect(cluster.list()).toEqual(rows);
  const { store, at } = cluster.read();
  expect(hasRows(store, publicPrefix)).toBe(false);
  expect(at.compacted).toBeGreaterThan(revision);
});

test("a move waits for the last member, and until then the earlier version can run again", () => {
  const cluster = createFilled();
  for (const index of [0, 1]) cluster.restart(index, hidden);
  expect(cluster.moveOnce()).toBe(false);
  expect([0, 2].map((index) => cluster.list(index))).toEqual([ada, ada]);
  cluster.rollOut(open);
  expect(cluster.call(put, "a1", { guest: "Bob" }).status).toBe(204);
});

test("an owner keeps its rows when the table gains a field and becomes private", () => {
  const createOwned = (row: z.ZodType, options?: FieldOptions) =>
    service("hall", { seats: table(row, options) })
      .query("GET /seats", ({ seats }) => Object.fromEntries(seats.under("a/b").entries()))
      .command(put, { body: row }, (c) => c.seats.under(c.params.id).set("a0", c.body));
  const cluster = createMixedMembers(createOwned(seat));
  cluster.call(put, "a/b", { guest: "Ada" });
  cluster.call(put, "a", { guest: "Bob" });
  cluster.rollOut(
    createOwned(seat.extend({ paid: z.boolean().default(false) }), { private: true }),
  );
  cluster.finishMove();
  expect(cluster.list()).toEqual({ a0: { guest: "Ada", paid: false } });
  expect(hasRows(cluster.read().store, publicPrefix)).toBe(false);
});

test("a move waits for the cluster version", () => {
  const cluster = createFilled(1, oldestVersion);
  cluster.rollOut(hidden);
  expect(cluster.moveOnce()).toBe(false);
  cluster.commit(encodeRaiseVersion(newestVersion));
  expect(cluster.moveOnce()).toBe(true);
});

test("going back during or after a move shows no empty table, and loses no row", () => {
  const cluster = createFilled();
  cluster.rollOut(hidden);
  cluster.moveOnce();
  for (const code of ["rows.moving", "rows.stranded"]) {
    cluster.rollOut(open);
    expect(cluster.list()).toBe(code);
    expect(cluster.call(put, "a0", { guest: "Bob" }).status).toBe(503);
    cluster.finishMove();
  }
  cluster.rollOut(hidden);
  expect(cluster.list()).toEqual(ada);
});

test("a table may change its key only while it is empty", () => {
  const elsewhere = createHall(seat, { key: "seats" });
  const cluster = createFilled();
  cluster.rollOut(elsewhere);
  expect([cluster.list(), cluster.call(put, "a0", { guest: "Bob" }).code]).toEqual([
    "rows.stranded",
    "rows.stranded",
  ]);
  cluster.rollOut(open);
  cluster.call("DELETE /seats/:id", "a0");
  cluster.rollOut(elsewhere);
  expect(cluster.call(put, "a0", { guest: "Bob" }).status).toBe(204);
});

test("rows that a private table has left behind under 0.7.0 stay where they are, and are listed", () => {
  const cluster = createMixedMembers(hidden);
  append(cluster, "data", `${publicPrefix}a0`, '{"guest":"Ada"}');
  append(cluster, "system", protectionKey, '[["hall",{"isPrivate":true,"guarded":[]}]]');
  cluster.rollOut(hidden);
  expect(cluster.moveOnce()).toBe(false);
  expect(cluster.list()).toEqual({});
  expect(listLeftBehind(hidden, cluster.read())).toEqual(["seats"]);
});

test("rows of 0.7.0 are moved only after their public version has run", () => {
  const cluster = createFilled();
  append(cluster, "system", protectionKey, '[["hall",{"isPrivate":false,"guarded":[]}]]');
  cluster.rollOut(hidden);
  expect([cluster.moveOnce(), cluster.list()]).toEqual([false, "rows.stranded"]);
  for (const version of [open, hidden]) cluster.rollOut(version);
  cluster.finishMove();
  expect(cluster.list()).toEqual(ada);
});

test("a stored layout of version 1 continues its move", () => {
  const cluster = createFilled();
  const layout =
    '{"keys":[["seats","dstack-cluster/.private/tables/hall/seats/"]],"paths":[["table dstack-cluster/hall/seats/",["/guest"]]],"moving":["seats"]}';
  append(
    cluster,
    "system",
    protectionKey,
    `[["hall",{"isPrivate":true,"guarded":[],"layout":${layout}}]]`,
  );
  cluster.rollOut(hidden);
  cluster.finishMove();
  expect(cluster.list()).toEqual(ada);
});

test("a backup that root could have forged gets no rows moved into a private table", async () => {
  const source = createBackupCluster({ services: [open], log: createFilled().log });
  const target = createBackupCluster({ services: [hidden], allowsRestore: true });
  await target.restore(await source.backUp());
  const move = { service: "service/hall", command: '["move"]', caller: null, idempotencyKey: null };
  expect(() => target.commit(move)).toThrow();
  expect(hasRows(target.leader.store(), publicPrefix)).toBe(true);
});
