/** The types that a caller of a service gets from the service's declarations alone. */
import { expectTypeOf, test } from "vitest";
import { createClient } from "../../../node/client/index.ts";
import { service, table, z } from "../../../node/src/framework/service.ts";
import type { counter } from "../../../node/src/services/counter/index.ts";
import type { flags } from "../../../node/src/services/flags/index.ts";

const lots = service("lots", { lots: table(z.object({ best: z.number() })) })
  .query(
    "GET /lots/:id/bids",
    { query: z.object({ most: z.coerce.number(), by: z.string().optional() }) },
    ({ query }) => ({ since: new Date(query.most), by: query.by }),
  )
  .query("GET /lots", { query: z.object({ by: z.string().optional() }) }, () => 1)
  .command("POST /lots/:id/bids", { body: z.object({ amount: z.number() }) }, ({ refuse }) =>
    refuse(409, "bid.tooLow"),
  );

const cluster = createClient({ members: ["http://127.0.0.1:1"] });
const flagsClient = cluster.service<typeof flags>();
const counterClient = cluster.service<typeof counter>();
const lotsClient = cluster.service<typeof lots>();

// Nothing here runs. Only the types are checked.
const typeCheck = (_: () => unknown): void => undefined;

type Flag = { on: boolean; percent: number; version: number };

test("a call's argument and result types follow from the service's route and schemas", () => {
  typeCheck(async () => {
    const flag = await flagsClient.call("PUT /flags/:name", {
      params: { name: "a" },
      body: { on: true },
    });
    expectTypeOf(flag).toEqualTypeOf<Flag>();
    const gone = await flagsClient.call("DELETE /flags/:name", { params: { name: "a" } });
    expectTypeOf(gone).toBeVoid();
    const raised = await counterClient.call("POST /increment");
    expectTypeOf(raised.value).toEqualTypeOf<number>();
    await counterClient.call("POST /increment", { body: { by: 2 }, idempotencyKey: "order-17" });
    await counterClient.call("GET /counter", { consistency: "local" });
    await lotsClient.call("GET /lots");
    const query = { most: 3 };
    const bids = await lotsClient.call("GET /lots/:id/bids", { params: { id: "1" }, query });
    expectTypeOf(bids.since).toEqualTypeOf<string>();
    expectTypeOf(bids.by).toEqualTypeOf<string | undefined>();
  });
});

test("an untyped service accepts every route and returns unknown", () => {
  const any = cluster.service();
  typeCheck(async () => {
    const params = { name: "a" };
    expectTypeOf(await any.call("PUT /flags/:name", { params, body: { on: true } })).toBeUnknown();
    expectTypeOf(await any.call("GET /flags", { consistency: "local" })).toBeUnknown();
    for await (const { rows } of any.watch("GET /flags")) {
      expectTypeOf(rows).toEqualTypeOf<ReadonlyMap<string, unknown>>();
    }
  });
  // @ts-expect-error a route begins with its method
  typeCheck(() => any.call("/flags"));
  // @ts-expect-error parameters are texts
  typeCheck(() => any.call("GET /flags/:name", { params: { name: 1 } }));
});

test("missing, misspelled and extra arguments are type errors", () => {
  typeCheck(() => flagsClient.call("GET /flags/:name", { params: { name: "a" } }));
  // @ts-expect-error there is no such route
  typeCheck(() => flagsClient.call("GET /flag/:name", { params: { name: "a" } }));
  // @ts-expect-error the name is missing
  typeCheck(() => flagsClient.call("GET /flags/:name"));
  // @ts-expect-error the body is missing
  typeCheck(() => flagsClient.call("PUT /flags/:name", { params: { name: "a" } }));
  // @ts-expect-error the body lacks `on`
  typeCheck(() => flagsClient.call("PUT /flags/:name", { params: { name: "a" }, body: {} }));
  // @ts-expect-error a query takes no body
  typeCheck(() => counterClient.call("GET /counter", { body: {} }));
  // @ts-expect-error nor a key
  typeCheck(() => counterClient.call("GET /counter", { idempotencyKey: "a" }));
  // @ts-expect-error `most` is missing
  typeCheck(() => lotsClient.call("GET /lots/:id/bids", { params: { id: "1" }, query: {} }));
});

test("a client may change the lists of a row that it has received", () => {
  const row = z.object({ tags: z.array(z.string()), pair: z.tuple([z.int(), z.string()]) });
  const notes = service("notes", { rows: table(row) }).query("GET /note", (c) => c.rows.get("a"));
  typeCheck(async () => {
    const note = await cluster.service<typeof notes>().call("GET /note");
    expectTypeOf<NonNullable<typeof note>>().toEqualTypeOf<z.output<typeof row>>();
  });
});

test("a watch yields the table's row type, and accepts only watch routes", () => {
  typeCheck(async () => {
    for await (const { rows, changes } of flagsClient.watch("GET /flags")) {
      expectTypeOf(rows).toEqualTypeOf<ReadonlyMap<string, Flag>>();
      expectTypeOf(changes[0]?.row).toEqualTypeOf<Flag | null | undefined>();
    }
  });
  // @ts-expect-error a query
  typeCheck(() => flagsClient.watch("GET /flags/:name", { params: { name: "a" } }));
  // @ts-expect-error nothing of the counter can be watched
  typeCheck(() => counterClient.watch("GET /counter"));
});
