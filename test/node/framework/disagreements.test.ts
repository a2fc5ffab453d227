import { randomInt, randomUUID } from "node:crypto";
import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { findDisagreements } from "../../../node/src/framework/disagreements.ts";
import { service, table, value, z } from "../../../node/src/framework/service.ts";
import type { FieldOptions } from "../../../node/src/framework/tables.ts";
import { loadBuiltIn, noExternalSystems } from "../../../node/src/services/load.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";

const isPast = (ms: number) => ms < Date.now();
const newId = (): string => randomUUID();
const word = /^[a-z]+$/g;
const code = /^X-\d{5}$/g;
let counter = 0;

/** Each schema, with the start of its refusal. */
const refused: readonly (readonly [() => z.ZodType, string])[] = [
  [() => z.string().default(() => randomUUID()), "its default depends"],
  [() => z.int().default(Date.now), "its default depends"],
  [() => z.int().default(Date.now()), "its default depends"],
  [() => z.int().default(Math.floor(Date.now() / 1_000)), "its default depends"],
  [() => z.string().default(new Date().toISOString()), "its default depends"],
  [() => z.int().default(() => new Date().getFullYear()), "its default depends"],
  [() => z.int().default(() => randomInt(2)), "its default depends"],
  [() => z.int().default(() => counter++), "its default depends"],
  [() => z.string().prefault(newId), "its prefault depends"],
  [() => z.number().catch(Math.random), "its catch depends"],
  [() => z.int().refine(isPast), "its rule depends"],
  [() => z.int().refine((ms) => !isPast(ms)), "its rule depends"],
  [() => z.iso.datetime().refine((text) => isPast(Date.parse(text))), "its rule depends"],
  [() => z.email().refine((text) => text in process.env), "its rule depends"],
  [() => z.string().refine((text) => word.test(text)), "its rule depends"],
  [() => z.custom(() => Math.random() < 0.999), "its rule depends"],
  [
    () =>
      z.object({ kind: z.enum(["lot"]), endMs: z.int() }).superRefine(({ endMs }, context) => {
        if (isPast(endMs)) context.addIssue("has ended");
      }),
    "its rule depends",
  ],
  [
    () =>
      z
        .object({ email: z.email(), owner: z.custom((each) => each === "0x"), endMs: z.int() })
        .superRefine((row, context) => {
          if (row.email.length > 0 && isPast(row.endMs)) context.addIssue("has ended");
        }),
    "its rule depends",
  ],
  [
    () =>
      z.object({ id: z.uuid(), endMs: z.int() }).check(({ value, issues }) => {
        if (isPast(value.endMs)) issues.push({ code: "custom", input: value });
      }),
    "its rule depends",
  ],
  [() => z.string().refine((text) => code.test(text)), "its rule depends"],
  [() => z.string().default(() => Date()), "its default depends"],
  [
    () => z.string().superRefine(async () => Promise.reject(new Error("no"))),
    "its rule is asynchronous",
  ],
  [() => z.string().check(async () => {}), "its rule is asynchronous"],
  [() => z.custom((each) => each instanceof Date), "a Date can never be stored"],
  [() => z.string().overwrite(newId), "its rule depends"],
  [() => z.string().refine(async () => true), "its rule is asynchronous"],
  [() => z.stringFormat("code", /^X\d$/g), "its pattern remembers"],
  [() => z.int().overwrite((cents) => cents * 100), "its overwrite would change"],
  [() => z.string().transform(newId).pipe(z.string()), "its schema transforms"],
  [() => z.date(), "a date can never be stored"],
  [() => z.bigint(), "a bigint can never be stored"],
  [() => z.coerce.bigint(), "a bigint can never be stored"],
  [() => z.literal(1n), "a bigint can never be stored"],
  [() => z.map(z.string(), z.int()), "a map can never be stored"],
  [() => z.set(z.int()), "a set can never be stored"],
  [() => z.nan(), "a nan can never be stored"],
  [() => z.symbol(), "a symbol can never be stored"],
  [() => z.instanceof(Uint8Array), "a Uint8Array can never be stored"],
];

const accepted: readonly (() => z.ZodType)[] = [
  () => z.array(z.int()).default(() => []),
  () => z.int().default(1_700_000_000_000),
  () => z.uuid().default("3b241101-e2bb-4255-8caf-4136c566a962"),
  () => z.object({ tags: z.array(z.string()).default([]) }).prefault({}),
  () => z.int().catch(({ issues }) => issues.length),
  () => z.string().trim().toLowerCase().regex(word),
  () => z.int().overwrite((percent) => Math.min(percent, 100)),
  () => z.string().refine((text) => new Date(text) > new Date(0)),
  () => z.string().refine((text) => text !== "Date.now" /* not Math.random() */),
  () => z.string().refine((text) => JSON.parse(text).length > 0),
  () => z.object({ randomBytes: z.string() }).refine((row) => row.randomBytes.length === 64),
  () => z.object({ randomInt: z.int() }).refine(({ randomInt }) => randomInt > 0),
  () =>
    z.object({ process: z.object({ env: z.string() }) }).refine((row) => row.process.env !== ""),
  () => z.string().refine((text) => /^X\d$/g.test(text)),
  () => z.string().refine((text) => !code.test(text) || text.replace(code, "") === ""),
  () => z.custom((each) => each instanceof Date || each === "never"),
  () => z.custom((each) => each instanceof Object),
  () => z.coerce.number(),
  () => z.coerce.date().pipe(z.date()).default(new Date(0)),
  () => z.hostname(),
  () => z.json(),
  () => z.void(),
  () => z.instanceof(Object),
];

/** Each wrapper, with the name that it adds to the field's path. */
const wrappers: readonly (readonly [(inner: z.ZodType) => z.ZodType, string?])[] = [
  [(inner) => z.strictObject({ before: z.int(), part: inner }), "part"],
  [(inner) => z.object({}).catchall(inner)],
  [(inner) => z.array(inner).refine((list) => list.length < 9)],
  [(inner) => z.tuple([z.int()], inner)],
  [(inner) => z.record(z.string(), inner)],
  [(inner) => z.union([z.null(), inner])],
  [(inner) => z.intersection(z.unknown(), inner)],
  [(inner) => z.lazy(() => inner)],
  [(inner) => inner.optional().readonly()],
  [(inner) => inner.pipe(z.any())],
  [(inner) => z.unknown().pipe(inner)],
];

const places = {
  table: (schema: z.ZodType) => service("shop", { lots: table(schema) }),
  value: (schema: z.ZodType) => service("shop", { lots: value(schema) }),
  timer(schema: z.ZodType) {
    const shop = service("shop", {});
    shop.timer("lots", schema, () => undefined);
    return shop;
  },
  effect(schema: z.ZodType) {
    const shop = service("shop", {});
    shop.effect("lots", schema, async () => null);
    return shop;
  },
};
const place = fc.constantFrom("table", "value", "timer", "effect");
const nesting = fc.array(fc.constantFrom(...wrappers), { maxLength: 4 });

test.each(refused)(
  "inMemory refuses %s at any depth, and names the field",
  async (create, cause) => {
    await fc.assert(
      fc.property(place, nesting, (kind, layers) => {
        const schema = layers.reduce((inner, [wrap]) => wrap(inner), create());
        const path = layers.flatMap(([, name]) => name ?? []).join(".");
        const field = path === "" ? "" : `, field ${path}`;
        expect(() => inMemory([places[kind](schema)])).toThrow(
          new RegExp(`^shop: the ${kind} lots${field}: ${cause}[^\n]*: [^\n]+$`),
        );
      }),
      { numRuns: 20 },
    );
  },
);

test.each(accepted)("inMemory accepts %s at any depth", async (create) => {
  await fc.assert(
    fc.property(place, nesting, (kind, layers) => {
      const schema = layers.reduce((inner, [wrap]) => wrap(inner), create());
      expect(() => inMemory([places[kind](schema)])).not.toThrow();
    }),
    { numRuns: 20 },
  );
});

test("inMemory accepts the built-in services, and leaves the globals as they were", async () => {
  const RealDate = Date;
  const realTest = RegExp.prototype.test;
  inMemory(await loadBuiltIn(noExternalSystems));
  expect(Date).toBe(RealDate);
  expect(RegExp.prototype.test).toBe(realTest);
});

test("an upgrade is refused only if it depends on more than the row", () => {
  const start = (upgrade: NonNullable<FieldOptions["upgrade"]>) => () =>
    inMemory([service("shop", { lots: table(z.object({ id: z.string() }), { upgrade }) })]);
  const old = z.object({ name: z.string() });
  const refusal = "shop: the table lots: its upgrade depends";
  expect(start((row) => ({ id: newId(), ...(row as object) }))).toThrow(refusal);
  expect(start((row) => ({ id: `${old.parse(row).name}-${Date.now()}` }))).toThrow(refusal);
  expect(start((row) => ({ id: old.parse(row).name + newId() }))).toThrow(refusal);
  expect(start((row) => ({ id: old.parse(row).name }))).not.toThrow();

  type Old = { id?: string; name: string; tags: string[]; randomInt: number };
  const startWith = (upgrade: (row: Old) => unknown) => start((row) => upgrade(row as Old));
  expect(startWith((row) => [row.name.split(" ")[0], row.id ?? newId()])).toThrow(refusal);
  expect(startWith((row) => [row.name.trim(), row.tags.map(newId)])).toThrow(refusal);
  expect(startWith((row) => ({ id: row.randomInt }))).not.toThrow();
  expect(
    startWith(({ tags }) => {
      while (tags.length > 0) tags.pop();
    }),
  ).not.toThrow();
});

test("the checks of a deployed member call no rule and no upgrade", () => {
  const code = vi.fn();
  const schema = z
    .object({ id: z.string().refine(code) })
    .superRefine(code)
    .check(code);
  const shop = service("shop", { lots: table(schema, { upgrade: code }) });
  expect(findDisagreements(shop, false)).toEqual([]);
  expect(code).not.toHaveBeenCalled();
});

const shared = () => ({ tags: [] as string[] });
const constant = shared();
const tagged = z.object({ tags: z.array(z.string()) });

test.each([
  ["default", table(z.object({ part: tagged.default(shared()) }))],
  ["default function", table(z.object({ part: tagged.default(() => constant) }))],
  ["prefault", table(z.object({ part: z.any().prefault(shared()) }))],
  ["catch", table(z.object({ part: tagged.catch(shared()) }))],
  [
    "upgrade",
    table(z.object({ part: z.custom(Boolean) }), { upgrade: () => ({ part: constant }) }),
  ],
])("code cannot change a row's %s for the next read", (_, rows) => {
  const old = table(z.object({}), { key: "dstack-cluster/shop/rows" });
  const shop = service("shop", { old, rows: rows as ReturnType<typeof table<unknown>> })
    .command("POST /old", (c) => c.old.set("a", {}))
    .query("GET /count", (c) => (c.rows.get("a") as { part: typeof constant }).part.tags.push("x"));
  const cluster = inMemory([shop]);
  cluster.call("POST /old");
  expect(() => cluster.call("GET /count")).toThrow("not extensible");
});

test("a command reads its own write as later reads do, whatever JSON does to it", async () => {
  const odd = fc.constantFrom<unknown>(-0, "\ud800", JSON.parse('{"__proto__":{"a":1}}'));
  await fc.assert(
    fc.property(
      fc.array(fc.oneof(fc.jsonValue(), fc.date({ noInvalidDate: true }), odd)),
      (row) => {
        const reads: unknown[] = [];
        const shop = service("shop", { row: value(z.array(z.unknown())) })
          .command("POST /row", (c) => {
            c.row.set(row);
            reads.push(c.row.get());
          })
          .query("GET /row", (c) => reads.push(c.row.get()));
        const cluster = inMemory([shop]);
        cluster.call("POST /row");
        cluster.call("GET /row");
        const stored = JSON.parse(JSON.stringify(row));
        expect(reads).toEqual([stored, stored]);
      },
    ),
  );
});

test("a row that is undefined is refused with the remedy", () => {
  const shop = service("shop", { note: value(z.string().optional()) });
  shop.command("POST /note", (c) => c.note.set(undefined));
  expect(() => inMemory([shop]).call("POST /note")).toThrow("expected JSON, or a call of delete");
});
