import { expect, test } from "vitest";
import { term } from "../../../node/src/consensus/state/ids.ts";
import { createHandlers, toCallCommand, toRequest } from "../../../node/src/framework/command.ts";
import { service, table, z } from "../../../node/src/framework/service.ts";
import { encodeRequest } from "../../../node/src/stateMachine/request.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";
import { createCurrentMachine, storeOptions } from "../../support/storeCommands.ts";
import { createAuction } from "./auction.ts";

const lot = (id: string) => ({ params: { id } });
const bid = (by: string, amount: number) => ({ ...lot("7"), body: { by, amount } });

test("an auction closes on time, and the winner pays once despite retries", async () => {
  const paid: (readonly [string, unknown])[] = [];
  const auction = createAuction((input, id) => {
    paid.push([id, input]);
    if (paid.length < 3) throw new Error("the bank is closed");
  });
  const cluster = inMemory([auction], 1_000_000);
  expect(cluster.call("PUT /lots/:id", { ...lot("7"), body: { ms: 5_000 } }).status).toBe(204);
  expect(cluster.call("POST /lots/:id/bids", bid("ann", 5))).toEqual({
    status: 200,
    body: { best: 5 },
  });
  expect(cluster.call("POST /lots/:id/bids", bid("bob", 5))).toMatchObject({
    status: 409,
    body: { code: "bid.tooLow", best: 5 },
  });
  await cluster.advance(4_999);
  expect(cluster.effects()).toEqual([]);
  await cluster.advance(1);
  expect(cluster.effects()).toMatchObject([{ name: "pay", input: { to: "ann", amount: 5 } }]);
  for (let tries = 0; tries < 5; tries += 1) {
    if (tries < 2) await expect(cluster.carryOutEffects()).rejects.toThrow();
    else await cluster.carryOutEffects();
    cluster.killLeader();
  }
  const [id] = paid[0] ?? [];
  expect(paid).toEqual([1, 2, 3].map(() => [id, { to: "ann", amount: 5 }]));
  expect(cluster.effects()).toEqual([]);
  expect(cluster.call("POST /lots/:id/bids", bid("cat", 9)).status).toBe(409);
  expect(cluster.call("GET /lots").body).toEqual({ 7: { closes: 1_005_000, best: 5, by: "ann" } });
});

test("a repeated idempotency key returns the first response, including a refusal", () => {
  const cluster = inMemory([createAuction(() => undefined)]);
  const early = { ...bid("ann", 5), idempotencyKey: "a" };
  expect(cluster.call("POST /lots/:id/bids", early).status).toBe(404);
  cluster.call("PUT /lots/:id", { ...lot("7"), body: { ms: 5 } });
  expect(cluster.call("POST /lots/:id/bids", early).status).toBe(404);
  const second = { ...bid("ann", 5), idempotencyKey: "b" };
  const first = cluster.call("POST /lots/:id/bids", second);
  expect(cluster.call("POST /lots/:id/bids", second)).toEqual(first);
});

test("a repeated command does not run again, and returns its response only if the caller still has permission", () => {
  let ran = 0;
  const orders = service("orders", {}).command("POST /orders", () => {
    ran += 1;
    return ran;
  });
  const rolesByUser = new Map([["ada", ["root"]]]);
  const leader = createCurrentMachine({
    ...storeOptions,
    rootPassword: "",
    contractRoles: (name) => rolesByUser.get(name) ?? [],
    handlers: createHandlers([orders], {
      leader: () => null,
      cluster: () => ({ chainId: 1, contract: "", members: [], departing: [], slots: {} }),
      nowMs: () => 0,
      runInServiceScope: (_service, run) => run(),
      onFailure: () => undefined,
      onDuration: () => undefined,
    }),
  });
  const command = toCallCommand("POST /orders", { params: {}, query: null, body: undefined });
  const request = toRequest(orders, command, { caller: "ada", idempotencyKey: "order-17" });
  const proposeAt = (index: number) => {
    const position = { index, term: term(1), timeMs: 5 };
    const proposed = leader.propose(encodeRequest(request), position);
    return proposed.payload === null
      ? proposed.fault.code
      : leader.apply({ ...position, payload: proposed.payload });
  };
  expect(proposeAt(1)).toMatchObject({ result: "2001" });
  rolesByUser.set("ada", []);
  expect(proposeAt(2)).toBe("command.denied");
  expect(ran).toBe(1);
});

test("a command that throws or returns a promise writes nothing", () => {
  const notes = service("notes", { notes: table(z.string()) })
    .command("POST /broken", ({ notes }) => {
      notes.set("a", "x");
      throw new Error("a slip");
    })
    .command("POST /waits", async ({ notes }) => notes.set("a", "x"))
    .command("POST /odd", ({ notes }) => notes.set("a", 5 as unknown as string))
    .watch("GET /notes", ({ notes }) => notes);
  const cluster = inMemory([notes]);
  expect(() => cluster.call("POST /broken")).toThrow("a slip");
  expect(() => cluster.call("POST /waits")).toThrow("returned a promise");
  expect(() => cluster.call("POST /odd")).toThrow("dstack-cluster/notes/notes/a cannot hold this");
  expect(cluster.call("GET /notes").body).toEqual({});
});

test.each([5, null, { count: 5 }])("a watch that returns %j fails, and names query", (value) => {
  const notes = service("notes", { notes: table(z.string()) }).watch(
    "GET /notes",
    () => value as never,
  );
  expect(() => inMemory([notes]).call("GET /notes")).toThrow(
    /^notes: the watch GET \/notes returned no table: .* with \.query$/,
  );
});

test("rows in an older format are read through defaults or an upgrade function, and are not rewritten", () => {
  const shape = z.object({ text: z.string() });
  const before = service("notes", { notes: table(z.object({ note: z.string() })) }).command(
    "PUT /notes/:id",
    ({ notes, params }) => notes.set(params.id, { note: params.id }),
  );
  const later = service("later", {
    notes: table(shape.extend({ stars: z.int().default(0) }), {
      key: "dstack-cluster/notes/notes",
      upgrade: (row) => ({ text: (row as { note: string }).note }),
    }),
  }).query("GET /later/:id", ({ notes, params }) => notes.get(params.id) ?? null);
  const cluster = inMemory([before, later]);
  cluster.call("PUT /notes/:id", lot("a"));
  expect(cluster.call("GET /later/:id", lot("a")).body).toEqual({ text: "a", stars: 0 });
});

test("a row id with a lone surrogate is refused", () => {
  const notes = service("notes", { notes: table(z.int()) })
    .command("POST /notes", { body: z.string() }, ({ notes, body }) => notes.set(body, 1))
    .watch("GET /notes", ({ notes }) => notes);
  const cluster = inMemory([notes]);
  expect(cluster.call("POST /notes", { body: "\ud83d" })).toMatchObject({
    status: 400,
    body: { code: "id.malformed", detail: 'expected a text, got "\\ud83d"' },
  });
  cluster.call("POST /notes", { body: "\ud83d\ude00" });
  expect(cluster.call("GET /notes").body).toEqual({ "😀": 1 });
});

test("tables iterate in order, even while they are changed, and count their rows", () => {
  const many = service("many", { rows: table(z.int()) })
    .command("POST /fill", ({ rows }) => {
      for (let at = 0; at < 700; at += 1) rows.set(`${at % 2}/${String(at).padStart(3, "0")}`, at);
    })
    .command("POST /halve", ({ rows }) => {
      for (const [id, row] of rows.entries("1/")) if (row % 4 === 1) rows.delete(id);
      return [rows.size, [...rows.entries("1/")].length, rows.entries("1/").next().value];
    });
  const cluster = inMemory([many]);
  cluster.call("POST /fill");
  expect(cluster.call("POST /halve").body).toEqual([525, 175, ["1/003", 3]]);
});

const transformingSchema = z.int().transform((n) => n + 1);

test.each([
  [() => service("No", {}), '"No" is not a valid service name: expected a lower-case letter'],
  [() => service("a", { params: table(z.string()) }), '"params" is reserved'],
  [() => service("a", {}).query("GET lots" as "GET /lots", () => 1), '"GET lots" is not a route'],
  [
    () =>
      service("a", {})
        .query("GET /a", () => 1)
        .query("GET /a", () => 2),
    "declares GET /a twice",
  ],
  [() => service("a", { rows: table(transformingSchema) }), "a: rows: its schema transforms"],
  [
    () => service("a", {}).timer("t", z.object({ n: transformingSchema.optional() }), () => 1),
    "a: the timer t: its schema transforms",
  ],
  [
    () => service("a", {}).effect("e", z.preprocess(Number, z.int()), async () => 1),
    "a: the effect e: its schema transforms",
  ],
  ...[
    z.array(transformingSchema),
    z.tuple([z.int()], transformingSchema),
    z.record(z.string(), transformingSchema),
    z.object({}).catchall(transformingSchema),
    z.union([z.json(), z.lazy(() => transformingSchema)]),
    z.intersection(z.unknown(), transformingSchema.nullable()),
    z.unknown().pipe(z.array(transformingSchema)),
    z.stringbool(),
  ].map((schema): [() => never, string] => [
    () => service("a", { rows: table(schema) }) as never,
    "a: rows: its schema transforms",
  ]),
])("an invalid service declaration throws with the reason (%#)", (declare, reason) => {
  expect(declare).toThrow(reason);
});

test("an effect's transaction is sent once, even if the effect fails afterwards", async () => {
  const to = `0x${"ab".repeat(20)}`;
  let tries = 0;
  const payer = service("payer", {});
  const pay = payer.effect("pay", z.string(), async (value, { transact }) => {
    const mined = [await transact({ to, value }), await transact({ to, value: "1" })];
    tries += 1;
    if (tries < 3) throw new Error("the process ends here");
    return mined.map(({ hash }) => hash);
  });
  payer.command("POST /pay", { body: z.string() }, ({ body, run }) => run(pay, body));
  const cluster = inMemory([payer]);
  for (const value of ["7", "8"]) cluster.call("POST /pay", { body: value });
  for (let leaders = 0; leaders < 4; leaders += 1) {
    if (leaders > 0) await cluster.carryOutEffects();
    else await expect(cluster.carryOutEffects()).rejects.toThrow("the process ends here");
    cluster.killLeader();
  }
  expect(cluster.effects()).toEqual([]);
  expect(cluster.transactions.map(({ value }) => value).sort()).toEqual(["1", "1", "7", "8"]);
});

test("async work left over from a command cannot read or write tables", async () => {
  const leftovers: Promise<string>[] = [];
  const late = service("late", { rows: table(z.int()) });
  late.command("POST /late", ({ rows }) => {
    const after = async () => {
      await null;
      rows.set("escaped", 1);
      return "written";
    };
    leftovers.push(after().catch((error: Error) => error.message));
  });
  late.watch("GET /late", ({ rows }) => rows);
  const cluster = inMemory([late]);
  expect(cluster.call("POST /late").status).toBe(204);
  expect(await leftovers[0]).toContain("a command has ended");
  expect(cluster.call("GET /late").body).toEqual({});
});

test("a command that throws or writes too much fails only its own call", () => {
  const bad = service("bad", { rows: table(z.string()) })
    .command("POST /bare", () => {
      throw Object.create(null);
    })
    .command("POST /much", ({ rows }) => {
      try {
        for (let at = 0; at < 10; at += 1) rows.set(String(at), "x".repeat(1_000_000));
      } catch {
        // Continue as if there had been room.
      }
    })
    .command("POST /answer", { body: z.int() }, ({ body }) => "x".repeat(body))
    .command("POST /symbol", () => Symbol("none"))
    .watch("GET /bad", ({ rows }) => rows);
  const cluster = inMemory([bad]);
  expect(() => cluster.call("POST /bare")).toThrow();
  expect(() => cluster.call("POST /much")).toThrow("request is too large");
  for (const body of [8_000_000, 7_339_900]) {
    expect(() => cluster.call("POST /answer", { body, idempotencyKey: `k${body}` })).toThrow(
      "too large",
    );
  }
  expect(() => cluster.call("POST /symbol")).toThrow("has the type Symbol");
  expect(cluster.call("GET /bad").body).toEqual({});
});

test("hanging or failing effects do not block timers, new effects or other services' effects", async () => {
  const done: string[] = [];
  const fail = async () => {
    throw new Error("the bank is closed");
  };
  const hang = () => new Promise<void>(() => undefined);
  const [stuck, failing, other] = ["stuck", "failing", "other"].map((name) => {
    const declared = service(name, {});
    const note = declared.effect("note", z.string(), async (text) => void done.push(text));
    const ring = declared.timer("ring", z.string(), ({ input }) => void done.push(input));
    const bad = declared.effect("bad", z.int(), name === "stuck" ? hang : fail);
    return declared
      .command(`POST /${name}/bad`, ({ run }) => {
        for (let nth = 0; nth < 1_100; nth += 1) run(bad, nth);
      })
      .command(`POST /${name}`, ({ run, at, now }) => {
        run(note, `${name}'s effect`);
        at(now, ring, `${name}'s timer`);
      });
  });
  if (!stuck || !failing || !other) throw new Error("three were made");
  const cluster = inMemory([stuck, failing, other]);
  const turn = async () => {
    cluster.carryOutEffects().catch(() => undefined);
    for (let steps = 0; steps < 50; steps += 1) await null;
  };
  for (const name of ["stuck", "failing"]) cluster.call(`POST /${name}/bad`);
  for (let turns = 0; turns < 20; turns += 1) await turn();
  // By now all failed ones are due again.
  await cluster.advance(60_000);
  for (const name of ["stuck", "failing", "other"]) cluster.call(`POST /${name}`);
  await turn();
  const all = [
    "other's effect",
    "other's timer",
    "stuck's timer",
    "failing's effect",
    "failing's timer",
  ];
  expect(done.toSorted()).toEqual(all.toSorted());
});

test("hanging or failing effects do not block other effects, and timers fire in order", async () => {
  const done: string[] = [];
  const odd = service("odd", { hits: table(z.int()) });
  const fail = odd.effect("fail", z.int(), async () => {
    throw Object.create(null);
  });
  const note = odd.effect("note", z.string(), async (text) => void done.push(text));
  const hit = odd.timer("hit", z.int(), ({ hits, input }) => hits.set(String(hits.size), input));
  odd.command("POST /odd", ({ run, at, now }) => {
    for (let nth = 0; nth < 100; nth += 1) run(fail, nth);
    run(note, "after all");
    for (let nth = 0; nth < 12; nth += 1) at(now + 5, hit, nth);
  });
  odd.query("GET /odd", ({ hits }) => [...hits.entries()].map(([id, row]) => `${id}:${row}`));
  const cluster = inMemory([odd]);
  cluster.call("POST /odd");
  for (let turns = 0; turns < 3; turns += 1) await Promise.allSettled([cluster.carryOutEffects()]);
  expect(cluster.effects().filter((effect) => "lastError" in effect)).toHaveLength(100);
  expect(done).toEqual(["after all"]);
  await cluster.advance(5);
  const ids = Array.from({ length: 12 }, (_, nth) => String(nth)).sort();
  expect(cluster.call("GET /odd").body).toEqual(ids.map((id) => `${id}:${id}`));
});
