import * as fc from "fast-check";
import { expect, test } from "vitest";
import { listKeysWithOption } from "../../../node/src/framework/command.ts";
import { type Rows, service, table, z } from "../../../node/src/framework/service.ts";
import type { FieldOptions } from "../../../node/src/framework/tables.ts";
import { isWithin, toBytes } from "../../../node/src/store/bytes.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";
import { seed } from "../../support/seed.ts";

const path = z.object({ owners: z.array(z.string()), id: z.string().default("") });

function createNotes(options: FieldOptions = {}) {
  return service("notes", { notes: table(z.string(), options) })
    .command("POST /set", { body: path.extend({ text: z.string() }) }, ({ notes, body }) => {
      body.owners.reduce((rows, owner) => rows.under(owner), notes).set(body.id, body.text);
    })
    .command("POST /delete", { body: path }, ({ notes, body }) =>
      body.owners.reduce((rows, owner) => rows.under(owner), notes).delete(body.id),
    )
    .query("POST /read", { body: path }, ({ notes, body }) => {
      const own = body.owners.reduce((rows, owner) => rows.under(owner), notes);
      const after = [...own.entries("", body.id)].map(([id]) => id);
      return { rows: [...own.entries()], size: own.size, row: own.get(body.id) ?? null, after };
    })
    .watch("GET /all", ({ notes }) => notes)
    .watch("GET /mine", ({ notes, caller }) => notes.under(caller as string))
    .watch("GET /rooms/:room", (c) => c.notes.under(c.params.room).under(c.caller as string));
}

const pieces = [
  "a",
  "b",
  "/",
  "%",
  "2F",
  "25",
  "%2F",
  "\0",
  ".",
  "0",
  "é",
  "😀",
  "\ud83d",
  "\ude00",
];
const name = fc.string({ unit: fc.constantFrom(...pieces), maxLength: 3 });

test.each<[string, FieldOptions]>([
  ["a table", {}],
  ["a private table", { private: true }],
])("no owner of %s reaches another's rows, whatever their names and ids", async (_, options) => {
  const notes = createNotes(options);
  const writes = fc
    .integer({ min: 1, max: 2 })
    .map((depth) => fc.array(name, { minLength: depth, maxLength: depth }))
    .chain((owners) => fc.array(fc.tuple(owners, name), { minLength: 30, maxLength: 40 }));
  const property = fc.property(writes, (drawn) => {
    const cluster = inMemory([notes]);
    const expected = new Map<string, Map<string, string>>();
    for (const [nth, [owners, id]] of drawn.entries()) {
      const { status, body } = cluster.call("POST /set", { body: { owners, id, text: `${nth}` } });
      if ([...owners, id].every((text) => text.isWellFormed())) {
        expect(status).toBe(204);
        expected.getOrInsert(JSON.stringify(owners), new Map()).set(id, `${nth}`);
      } else expect([status, body.code]).toEqual([400, "id.malformed"]);
    }
    for (const [owners, rows] of expected) {
      const { body } = cluster.call("POST /read", { body: { owners: JSON.parse(owners) } });
      expect([new Map(body.rows), body.size]).toEqual([rows, rows.size]);
    }
  });
  await fc.assert(property, { seed, numRuns: 20 });
});

test("the whole table lists an owner's row under the escaped name, a slash and the id", () => {
  const cluster = inMemory([createNotes()]);
  for (const owners of [["a"], ["a/b"], ["a%2Fb"], [""], ["a", "b"]])
    cluster.call("POST /set", { body: { owners, id: "x/%", text: owners.join() } });
  expect(cluster.call("GET /all").body).toEqual({
    "a/x/%": "a",
    "a%2Fb/x/%": "a/b",
    "a%252Fb/x/%": "a%2Fb",
    "/x/%": "",
    "a/b/x/%": "a,b",
  });
});

test("an owner's rows are read, paged, watched and deleted by their own ids", () => {
  const cluster = inMemory([createNotes()]);
  for (const owners of [["ad"], ["ada"], ["hall", "ad"]])
    for (const id of ["1", "2"])
      cluster.call("POST /set", { body: { owners, id, text: `${owners} ${id}` } });
  const body = { owners: ["ad"], id: "1" };
  expect(cluster.call("POST /read", { body }).body).toMatchObject({ row: "ad 1", after: ["2"] });
  expect(cluster.call("POST /delete", { body }).body).toBe(true);
  expect(cluster.call("GET /mine", { caller: "ad" }).body).toEqual({ 2: "ad 2" });
  expect(cluster.call("GET /mine", { caller: "ada" }).body).toEqual({ 1: "ada 1", 2: "ada 2" });
  expect(cluster.call("GET /rooms/:room", { caller: "ad", params: { room: "hall" } }).body).toEqual(
    {
      1: "hall,ad 1",
      2: "hall,ad 2",
    },
  );
});

test('a missing caller does not get the rows of the owner "null"', () => {
  expect(() => inMemory([createNotes()]).call("GET /mine")).toThrow("under got null");
});

test("an owner's rows of a provable table are provable", () => {
  const intervals = listKeysWithOption("provable", [createNotes({ provable: true })]);
  const key = toBytes("dstack-cluster/notes/notes/a%2Fb/1");
  expect(intervals.some((interval) => isWithin(key, interval))).toBe(true);
});

test("a function that takes rows takes an owner's rows and a Map", () => {
  const count = (rows: Rows<string>) => rows.size;
  const counter = service("notes", { notes: table(z.string()) }).query("GET /count", (c) => [
    count(c.notes.under("ada")),
    count(new Map([["1", "text"]])),
  ]);
  expect(inMemory([counter]).call("GET /count").body).toEqual([0, 1]);
});
