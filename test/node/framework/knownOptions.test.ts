import { expect, test } from "vitest";
import { service, table, value, z } from "../../../node/src/framework/service.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";

const row = z.object({ owner: z.string() });

test("a misspelt option of a table, a value or an index is refused", () => {
  expect(() => table(row, Object({ privat: true }))).toThrow('a table has no option "privat"');
  expect(() => value(row, Object({ privat: true }))).toThrow('a value has no option "privat"');
  const rows = table(row, { indexes: { owner: Object({ fields: ["owner"], uniqe: true }) } });
  expect(() => service("notes", { rows })).toThrow('the index owner has no option "uniqe"');
});

test("a page with a filter that it does not know fails, and does not list all rows", () => {
  const notes = service("notes", { rows: table(row, { indexes: { owner: ["owner"] } }) })
    .query("GET /by-owner", (c) => c.rows.by.owner.page(Object({ equals: ["ada"] })))
    .query("GET /by-id", (c) => c.rows.page(Object({ equal: ["ada"] })));
  const cluster = inMemory([notes]);
  expect(() => cluster.call("GET /by-owner")).toThrow('has no option "equals"');
  expect(() => cluster.call("GET /by-id")).toThrow('has no option "equal"');
});

test.each([
  ["a cursor that is not a string", { cursor: { length: 1e9 } }, "cursor.invalid"],
  ["a bound that is longer than the ordered part", { to: "x".repeat(513) }, "request.invalid"],
])("a page refuses %s", (_, body, code) => {
  const rows = table(row, { indexes: { owner: ["owner"] } });
  const notes = service("notes", { rows }).query("POST /page", { body: z.any() }, (c) =>
    c.rows.by.owner.page(c.body),
  );
  expect(inMemory([notes]).call("POST /page", { body })).toMatchObject({
    status: 400,
    body: { code },
  });
});
