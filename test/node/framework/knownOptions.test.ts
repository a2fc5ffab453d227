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
