/** External copies of tables, made page by page while the tables change. */
import { expect, test } from "vitest";
import type { ChangeCursor } from "../../../node/src/framework/changeTypes.ts";
import { service, table, z } from "../../../node/src/framework/service.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";

const shelves = service("shelves", { books: table(z.string()), loans: table(z.int()) })
  .command("PUT /books", { body: z.record(z.string(), z.string()) }, ({ books, body }) => {
    for (const [id, title] of Object.entries(body)) books.set(id, title);
  })
  .command("DELETE /books/:id", ({ books, params }) => ({ was: books.delete(params.id) }))
  .command("PUT /loans/:id", ({ loans, params }) => loans.set(params.id, 1));

function createLibrary() {
  const cluster = inMemory([shelves]);
  const at = cluster.at(shelves, "0x", () => Promise.reject(new Error("no chain")));
  const copy = new Map<string, unknown>();
  return {
    copy,
    put: (books: Record<string, string>) => cluster.call("PUT /books", { body: books }),
    remove: (id: string) => cluster.call("DELETE /books/:id", { params: { id } }),
    lend: (id: string) => cluster.call("PUT /loans/:id", { params: { id } }),
    /** Applies one page to the copy, and returns the cursor of the next page. */
    take(since: ChangeCursor | null): ChangeCursor {
      const { changes, reached } = at.changes(since) ?? { changes: [], reached: { revision: -1 } };
      for (const { table, id, row } of changes) {
        if (row === null) copy.delete(`${table} ${id}`);
        else copy.set(`${table} ${id}`, row);
      }
      return reached;
    },
    rows: () =>
      at.read(({ books, loans }) => [
        ...[...books.entries()].map(([id, title]) => [`books ${id}`, title]),
        ...[...loans.entries()].map(([id, count]) => [`loans ${id}`, count]),
      ]),
  };
}

const createBooks = (prefix: string, count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`${prefix}${at}`, prefix]));

test("a paged copy of a table ends up correct if rows are written, changed and deleted between two pages", () => {
  const { copy, put, remove, lend, take, rows } = createLibrary();
  put(createBooks("m", 2_500));
  lend("m1");
  let reached = take(null);
  expect(reached.key).toBeDefined();
  expect(copy.size).toBe(1_000);
  put({ a: "before the page", m0: "on it", m999: "after it", z: "at the end" });
  remove("m10");
  remove("m998");
  while (reached.key !== undefined) reached = take(reached);
  expect(copy.has("books m10")).toBe(true);
  reached = take(reached);
  expect([...copy].sort()).toEqual(rows().sort());
  put({ m0: "again" });
  put({ m0: "and again" });
  take(reached);
  expect(copy.get("books m0")).toBe("and again");
});

test("pages hold fewer rows if the rows are large", () => {
  const { copy, put, take } = createLibrary();
  for (let at = 0; at < 8; at += 1) put({ [`b${at}`]: "x".repeat(1_000_000) });
  const { key } = take(null);
  expect(key).toBeDefined();
  expect(copy.size).toBeLessThan(8);
});
