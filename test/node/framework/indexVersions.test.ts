/** Indexes at members that restart, lead and run different versions of a service. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { buildIndexes } from "../../../node/src/framework/buildIndexes.ts";
import { toCallCommand, toRequest } from "../../../node/src/framework/command.ts";
import type { Index, IndexDeclarations } from "../../../node/src/framework/indexTypes.ts";
import type { Page } from "../../../node/src/framework/pages.ts";
import { type LocalStore, querySteps } from "../../../node/src/framework/query.ts";
import { type AnyService, service, table, z } from "../../../node/src/framework/service.ts";
import { create } from "../../../node/src/stateMachine/etcd/message.ts";
import { putRequest } from "../../../node/src/stateMachine/etcd/schema.ts";
import { wrapPut } from "../../../node/src/stateMachine/etcd/singlePut.ts";
import { encode } from "../../../node/src/stateMachine/etcd/wire.ts";
import { measureMemory } from "../../../node/src/stateMachine/quota.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";
import { finish } from "../../../node/src/store/steps.ts";
import { toUtf8 } from "../../../node/src/store/utf8.ts";
import { copyStore, restoreStore } from "../../../node/src/testing/restoreStore.ts";
import { loneHost } from "../../support/loneStore.ts";
import { seed } from "../../support/seed.ts";
import { compareValues, indexValue } from "./indexValues.ts";
import { createMixedMembers, type MixedMembers } from "./mixedMembers.ts";

const field = z.union([z.string(), z.number(), z.boolean(), z.null()]);
const seat = z.object({ guest: field.optional(), rank: field.optional() });
type Seat = z.output<typeof seat>;
type Rows = Page<Seat>["rows"];
type Declared = IndexDeclarations<keyof Seat>;

const reading = z.object({
  index: z.string().optional(),
  owners: z.array(z.string()).default([]),
  options: z.any(),
});

function createVersion(row: z.ZodType<Seat>, indexes: Declared, isPrivate = false): AnyService {
  return service("hall", { seats: table(row, { indexes, guarded: false, private: isPrivate }) })
    .query("GET /page", { query: reading }, ({ seats, query: { index, owners, options } }) => {
      const own = owners.reduce((rows, owner) => rows.under(owner), seats);
      if (options === null) return [...own.entries()].map(([id, each]) => ({ id, row: each }));
      return index === undefined ? own.page(options) : own.by[index]?.page(options);
    })
    .query("GET /slowly", function* ({ seats }) {
      const ids: string[] = [];
      const { main } = seats.by;
      for (const [id] of main?.entries() ?? []) yield void ids.push(id);
      return ids;
    })
    .query("GET /guests/:id", ({ seats, params }) => {
      const { main } = seats.by;
      return (main as unknown as Index<Seat, [string]>).find(params.id);
    })
    .command("PUT /seats/:id", { body: seat }, (c) => c.seats.set(c.params.id, c.body))
    .command("DELETE /seats/:id", (c) => void c.seats.delete(c.params.id))
    .command("POST /fill/:id", (c) => {
      for (let rank = 0; rank < Number(c.params.id); rank += 1) c.seats.set(`s${rank}`, { rank });
    })
    .command("POST /claim/:id", (c) => {
      try {
        c.seats.set("claimed", { guest: c.params.id });
      } catch {
        c.refuse(409, "guest.taken");
      }
    });
}

const unique = { main: { fields: ["guest"], unique: true } } as const;
const declarations: readonly (readonly [z.ZodType<Seat>, Declared])[] = [
  [seat, {}],
  [seat, { main: ["guest", "rank"], own: { fields: ["rank"], under: 1 } }],
  [seat.extend({ rank: field.default(5) }), { own: { fields: ["rank"], under: 1 }, ...unique }],
  [seat.extend({ rank: field.default("a") }), { main: ["rank"] }],
];
const [open, hidden] = [false, true].map((isPrivate) =>
  declarations.map(([row, indexes]) => createVersion(row, indexes, isPrivate)),
) as [AnyService[], AnyService[]];
const [plain, sorted, guests] = open as [AnyService, AnyService, AnyService];
const origin = { caller: null, idempotencyKey: null };
const put = "PUT /seats/:id";

function putAsRoot(cluster: MixedMembers, id: string, row: unknown): void {
  const key = toBytes(toUtf8(`dstack-cluster/hall/seats/${id}`));
  const request = create(putRequest, { key, value: toBytes(toUtf8(JSON.stringify(row))) });
  cluster.commit({ ...origin, service: "etcd/txn", command: wrapPut(encode(putRequest, request)) });
}

function readLocally(cluster: MixedMembers): LocalStore {
  const seen = { term: 1, index: cluster.log.length, consistency: "local", ageMs: 0 } as const;
  return { ...cluster.read(), seen, nowMs: 0, chain: loneHost.cluster };
}

function startQuery(cluster: MixedMembers, route: string, id = "") {
  const { version } = cluster.getMember();
  const call = version.calls.find((each) => each.route === route) ?? expect.unreachable();
  const request = { params: { id }, query: null, caller: null };
  return querySteps(version, call, request, readLocally(cluster));
}

function restore(old: MixedMembers, version: AnyService): MixedMembers {
  const cluster = createMixedMembers(version);
  // The index exists before the rows arrive.
  cluster.list(0, { options: {} });
  const source = { contract: null, isSameChain: true, isSameContract: true };
  function execute(request: Uint8Array): string {
    const outcome = cluster.commit(request);
    return outcome?.kind === "applied" ? outcome.result : expect.unreachable();
  }
  restoreStore(copyStore(readLocally(old)), execute, source);
  return cluster;
}

const rowId = fc.constantFrom("", "a", "b", "é", "a/", "a/a", "a/b", "a/b/c", "a0", "b/a");
const commonValue = fc.oneof(fc.constantFrom("a", 5), indexValue);
const drawnRow = fc.record({ guest: commonValue, rank: commonValue });
const check = fc.record({
  order: fc.constantFrom("asc", "desc"),
  limit: fc.integer({ min: 1, max: 4 }),
  equalCount: fc.nat(1),
  values: fc.tuple(commonValue, fc.option(commonValue, { nil: undefined, freq: 2 })),
});
const drawnStep = fc.record({
  kind: fc.constantFrom(
    ...["put", "put", "put", "put", "put", "delete", "lose", "root"],
    ...["restart", "restart", "elect", "restore", "hide"],
  ),
  id: rowId,
  row: drawnRow,
  member: fc.nat(2),
  version: fc.nat(declarations.length - 1),
  check,
});
type Check = typeof check extends fc.Arbitrary<infer Drawn> ? Drawn : never;

/** Compares the pages of each of the member's indexes, and those by id, with a scan. */
function compareWithScan(cluster: MixedMembers, member: number, drawn: Check): void {
  const { order, limit, equalCount, values } = drawn;
  const { seats } = cluster.getMember(member).version.fields;
  const indexes = seats?.options.indexes ?? {};
  for (const [index, declared] of [[undefined, []] as const, ...Object.entries(indexes)]) {
    const { fields, under = 0 } = "fields" in declared ? declared : { fields: declared };
    const owners = under > 0 || (index === undefined && equalCount > 0) ? ["a"] : [];
    const read = (options: unknown) => cluster.list(member, { index, owners, options }) as unknown;
    const equal = values.slice(0, Math.min(equalCount, fields.length));
    const bound = equal.length < fields.length ? values[1] : undefined;
    const toKey = ({ id, row }: Rows[number]) => [
      ...fields.map((name) => row[name as keyof Seat]),
      id,
    ];
    const isAbove = (key: unknown[]) => compareValues([key[equal.length]], [bound]) >= 0;
    const expected = (read(null) as Rows)
      .filter((each) => compareValues(toKey(each).slice(0, equal.length), equal) === 0)
      .filter((each) => bound === undefined || isAbove(toKey(each)) === (limit % 2 === 0))
      .toSorted(
        (left, right) => compareValues(toKey(left), toKey(right)) * (order === "asc" ? 1 : -1),
      );
    const rows: Rows = [];
    let cursor: string | null = null;
    do {
      const range = { ...(index && { equal }), [limit % 2 === 0 ? "from" : "to"]: bound };
      const page = read({ ...range, order, limit, cursor }) as Page<Seat>;
      rows.push(...page.rows);
      cursor = page.next;
    } while (cursor !== null);
    expect(rows).toEqual(expected);
  }
}

test("each index equals a scan, across upgrades, going back, lost entries, root's writes and restores", async () => {
  const property = fc.property(fc.array(drawnStep, { minLength: 40, maxLength: 50 }), (steps) => {
    let cluster = createMixedMembers(sorted);
    let versions = open;
    for (const { kind, id, row, member, version: nth, check: drawn } of steps) {
      const call = toCallCommand(put, { params: { id }, query: null, body: row });
      if (kind === "hide") versions = hidden;
      const version = versions[nth] ?? expect.unreachable();
      if (kind === "put") expect([204, 409]).toContain(cluster.call(put, id, row).status);
      if (kind === "delete") cluster.call("DELETE /seats/:id", id);
      if (kind === "lose") cluster.commit(toRequest(version, call, origin), true);
      if (kind === "root") putAsRoot(cluster, id, row);
      if (kind === "restart") cluster.restart(member, version);
      if (kind === "elect") cluster.elect(member);
      if (kind === "restore") cluster = restore(cluster, version);
      if (kind === "hide") {
        cluster.rollOut(version);
        compareWithScan(cluster, member, drawn);
        cluster.finishMove();
      }
      for (const each of new Set([member, cluster.state.leader]))
        compareWithScan(cluster, each, drawn);
    }
  });
  await fc.assert(property, { seed, numRuns: 6 });
});

test("a large table's new index refuses with 503 until it is built, even if a command catches that", () => {
  const cluster = createMixedMembers(plain);
  cluster.call("POST /fill/:id", "3500");
  cluster.rollOut(guests);
  const readMain = () => cluster.list(0, { index: "main", options: { order: "desc", limit: 1 } });
  expect(readMain()).toBe("index.building");
  expect(cluster.call("POST /claim/:id", "Ada")).toMatchObject({
    status: 503,
    code: "index.building",
  });
  expect(cluster.call("DELETE /seats/:id", "s0").status).toBe(204);
  cluster.elect(1);
  expect(cluster.call(put, "s1", { rank: 1 }).status).toBe(204);
  putAsRoot(cluster, "s10", { guest: "Ada" });
  expect([...buildIndexes(guests, cluster.read(0).store)].length).toBeGreaterThan(5);
  expect(readMain()).toMatchObject({ rows: [{ id: "s10" }] });
  cluster.elect(0);
  expect(cluster.call("POST /claim/:id", "Ada").code).toBe("guest.taken");
});

test("new indexes that exceed the share by themselves take no room, until rows are deleted", () => {
  const cluster = createMixedMembers(plain);
  cluster.call("POST /fill/:id", "100");
  const measure = () => measureMemory(cluster.read().store, {}).liveBytes;
  cluster.state.quotaBytes = 4 * 250_000;
  const others = Array.from({ length: 15 }, (_, nth) => [`by${nth}`, ["rank"]]);
  const version = createVersion(seat, { main: ["rank"], ...Object.fromEntries(others) });
  cluster.rollOut(version);
  const beforeBytes = measure();
  finish(buildIndexes(version, cluster.read().store));
  const readMain = () => cluster.list(0, { index: "main", options: { limit: 1 } });
  expect([readMain(), measure()]).toEqual(["index.oversized", beforeBytes]);
  for (let nth = 0; nth < 20; nth += 1) cluster.call("DELETE /seats/:id", `s${nth}`);
  expect(readMain()).toMatchObject({ rows: [{ id: "s20" }] });
  expect(measure()).toBeGreaterThan(beforeBytes + 200_000);
});

test("a large table is indexed at its public keys until it has become private", () => {
  const cluster = createMixedMembers(plain);
  cluster.call("POST /fill/:id", "2500");
  const version = hidden[1] ?? expect.unreachable();
  cluster.restart(1, version);
  const readMain = () => cluster.list(1, { index: "main", options: { limit: 1 } });
  expect(readMain()).toBe("index.building");
  finish(buildIndexes(version, cluster.read(1).store));
  expect(readMain()).toMatchObject({ rows: [{ id: "s0" }] });
});

test("a unique index keeps earlier duplicates, admits no further one, and `find` refuses them", () => {
  const cluster = createMixedMembers(plain);
  for (const id of ["a", "b"]) cluster.call(put, id, { guest: "Ada" });
  cluster.rollOut(guests);
  const find = () => finish(startQuery(cluster, "GET /guests/:id", "Ada"));
  expect(cluster.list(0, { index: "main", options: {} })).toMatchObject({
    rows: [{ id: "a" }, { id: "b" }],
  });
  expect(find().status).toBe(409);
  expect(cluster.call(put, "c", { guest: "Ada" }).code).toBe("index.duplicate");
  expect(cluster.call(put, "b", { guest: "Ada", rank: 1 }).status).toBe(204);
  expect(cluster.call(put, "a", { guest: "Bob" }).status).toBe(204);
  expect(find().value).toMatchObject({ id: "b" });
});

test("a row that the schema cannot read fails the index until it is deleted", () => {
  const cluster = createMixedMembers(sorted);
  const readMain = () => cluster.list(0, { index: "main", options: { equal: ["Ada"] } });
  putAsRoot(cluster, "broken", { guest: "Ada", rank: [] });
  expect(readMain).toThrow("seats/broken does not hold what its schema says");
  cluster.call("DELETE /seats/:id", "broken");
  expect(readMain()).toEqual({ rows: [], next: null });
});

test("a query that yields reads an index at one revision", () => {
  const cluster = createMixedMembers(sorted);
  cluster.call("POST /fill/:id", "4");
  const steps = startQuery(cluster, "GET /slowly");
  steps.next();
  cluster.call(put, "s0", { rank: 9 });
  cluster.call(put, "s2", { rank: -1 });
  steps.next();
  cluster.call("DELETE /seats/:id", "s3");
  cluster.call(put, "new", { rank: 8 });
  expect(finish(steps).value).toEqual(["s0", "s1", "s2", "s3"]);
});

test("a cursor goes on at another member, whose version has further indexes", () => {
  const cluster = createMixedMembers(sorted);
  for (const rank of [1, 2]) cluster.call(put, `a/${rank}`, { rank });
  cluster.restart(1, guests);
  const read = (member: number, cursor?: unknown) =>
    Object(cluster.list(member, { index: "own", owners: ["a"], options: { limit: 1, cursor } }));
  expect(read(1, read(0).next)).toEqual({ rows: [{ id: "2", row: { rank: 2 } }], next: null });
});
