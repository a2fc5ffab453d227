/** A handler cannot return or store something that JSON would change without a word. */
import { expect, test } from "vitest";
import { service, table, z } from "../../../node/src/framework/service.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";

function createCluster(result: unknown) {
  const shop = service("shop", { rows: table(z.unknown()) });
  const later = shop.timer("later", z.unknown(), () => undefined);
  shop
    .query("GET /result", () => result)
    .query("GET /table", ({ rows }) => rows)
    .query("GET /entries", ({ rows }) => rows.entries())
    .query("GET /size", ({ rows }) => rows.size)
    .command("POST /result", ({ rows }) => {
      rows.set("a", 1);
      return result;
    })
    .command("POST /row", ({ rows }) => rows.set("a", result))
    .command("POST /timer", ({ at, now }) => void at(now, later, result));
  return inMemory([shop]);
}

test.each([
  [new Map([["a", 1]]), " has the type Map"],
  [{ tags: new Set() }, ".tags has the type Set"],
  [{ list: [1, undefined] }, ".list.1 has the type Undefined"],
  [[...Array.from({ length: 500 }, () => 1), Number.NaN], ".500 is NaN"],
  [{ ids: ["a"].values() }, ".ids has the type Array Iterator"],
  [{ price: Promise.resolve(1) }, ".price has the type Promise"],
  [{ at: new Date(Number.NaN) }, ".at is an invalid date"],
  [{ bytes: new Uint8Array(1) }, ".bytes has the type Uint8Array"],
])("case %# is an error that names the place, and nothing is written", (result, problem) => {
  const cluster = createCluster(result);
  for (const route of ["GET /result", "POST /result", "POST /row", "POST /timer"])
    expect(() => cluster.call(route)).toThrow(`${problem}, which JSON cannot hold`);
  expect(cluster.call("GET /size").body).toBe(0);
});

test("a query cannot return its table, or an iterator over its rows", () => {
  const cluster = createCluster(1);
  cluster.call("POST /row");
  expect(() => cluster.call("GET /table")).toThrow("returned a table: expected a watch");
  expect(() => cluster.call("GET /entries")).toThrow("returned an iterator");
});

test("a test gets a query's result as a client does", () => {
  const result = {
    at: new Date(0),
    note: undefined,
    point: new (class {
      x = 1;
    })(),
  };
  expect(createCluster(result).call("GET /result").body).toStrictEqual({
    at: "1970-01-01T00:00:00.000Z",
    point: { x: 1 },
  });
});

test("changing a row in place fails the type check, and throws", () => {
  const item = z.object({ stock: z.int(), parts: z.array(z.object({ name: z.string() })) });
  const shop = service("shop", { items: table(item) })
    .command("PUT /item", ({ items }) => items.set("a", { stock: 1, parts: [{ name: "lid" }] }))
    .command("POST /item", ({ items }) => {
      const row = items.get("a") ?? expect.unreachable();
      const changes = [
        // @ts-expect-error: a field is read-only
        () => (row.stock += 1),
        // @ts-expect-error: a list cannot change
        () => row.parts.push({ name: "box" }),
        // @ts-expect-error: so is a nested field
        () => ((row.parts[0] ?? expect.unreachable()).name = "box"),
      ];
      for (const change of changes) expect(change).toThrow(TypeError);
      items.set("a", { ...row, stock: 2, parts: [...row.parts, { name: "box" }] });
      return items.get("a") satisfies z.output<typeof item> | undefined;
    });
  const cluster = inMemory([shop]);
  cluster.call("PUT /item");
  expect(cluster.call("POST /item").body).toEqual({
    stock: 2,
    parts: [{ name: "lid" }, { name: "box" }],
  });
});
