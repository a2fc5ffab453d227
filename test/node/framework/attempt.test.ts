import { expect, test } from "vitest";
import { service, table, z } from "../../../node/src/framework/service.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";

const rows = service("rows", { rows: table(z.number()) });
const later = rows.timer("later", z.string(), ({ rows, input }) => rows.set(input, 0));
const other = service("other", {}).command(
  "POST /later",
  ({ at, now }) => void at(now, later, "by another"),
);
rows
  .query("GET /rows", ({ rows }) => Object.fromEntries(rows.entries()))
  .command("POST /rows", ({ rows, attempt, at, now }) => {
    rows.set("before", 1);
    const fail = () => {
      rows.set("before", 2);
      rows.set("within", 2);
      at(now, later, "never");
      throw new Error("half way");
    };
    expect(() => attempt(fail)).toThrow("half way");
    rows.set("after", rows.get("before") ?? 0);
  });

test("a failed attempt rolls back only its own writes", async () => {
  const cluster = inMemory([rows]);
  cluster.call("POST /rows");
  await cluster.advance(1_000);
  expect(cluster.call("GET /rows").body).toEqual({ before: 1, after: 1 });
});

test("a service can set another service's timer", async () => {
  const cluster = inMemory([rows, other]);
  cluster.call("POST /later");
  await cluster.advance(0);
  expect(cluster.call("GET /rows").body).toEqual({ "by another": 0 });
});
