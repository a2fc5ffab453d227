import { describe, expect, expectTypeOf, test } from "vitest";
import { toCallCommand, toRequest } from "../../../node/src/framework/command.ts";
import { pageQuery, service, table, value, z } from "../../../node/src/framework/service.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";
import { createBackupCluster } from "../../support/backupCluster.ts";
import { createQuotaNode } from "../../support/quotaNode.ts";

const lot = z.object({
  seller: z.string(),
  endsMs: z.number(),
  slug: z.string().nullable().default(null),
  tags: z.array(z.string()).optional(),
});
const bid = z.object({ lot: z.string(), amount: z.number() });
const order = z.enum(["asc", "desc"]).optional();
const bound = z.number().optional();
const range = pageQuery.extend({ order, from: bound, to: bound });

const house = service("house", {
  lots: table(lot, {
    indexes: {
      ends: ["endsMs"],
      seller: ["seller", "endsMs"],
      slug: { fields: ["slug"], unique: true },
    },
  }),
  bids: table(bid, {
    private: true,
    indexes: { lot: ["lot", "amount"], mine: { fields: ["amount"], under: 1, unique: true } },
  }),
})
  .command("PUT /lots", { body: z.record(z.string(), lot.nullable()) }, (c) => {
    for (const [id, row] of Object.entries(c.body))
      row === null ? c.lots.delete(id) : c.lots.set(id, row);
    return {
      byEnd: [...c.lots.by.ends.entries({ order: "desc" })].map(([id]) => id),
      byId: c.lots.page({ order: "desc" }).rows.map(({ id }) => id),
    };
  })
  .command("POST /lots/:id/attempt", { body: lot }, (c) => {
    expect(() =>
      c.attempt(() => {
        c.lots.set(c.params.id, c.body);
        throw new Error("undone");
      }),
    ).toThrow("undone");
    return [...c.lots.by.ends.entries()].map(([id, { endsMs }]) => [id, endsMs]);
  })
  .query("GET /lots", { query: range }, (c) => c.lots.by.ends.page(c.query))
  .query("GET /ids", { query: pageQuery.extend({ order }) }, (c) => c.lots.page(c.query))
  .query("GET /sellers/:seller", { query: range }, (c) =>
    c.lots.by.seller.page({ equal: [c.params.seller], ...c.query }),
  )
  .query(
    "GET /slugs/:slug",
    (c) => c.lots.by.slug.find(c.params.slug) ?? c.refuse(404, "lot.unknown"),
  )
  .command("PUT /users/:user/bids/:id", { body: bid }, (c) =>
    c.bids.under(c.params.user).set(c.params.id, c.body),
  )
  .query("GET /users/:user/bids", { query: range }, (c) =>
    c.bids.under(c.params.user).by.mine.page(c.query),
  )
  .query("GET /users/:user/ids", { query: pageQuery }, (c) =>
    c.bids.under(c.params.user).page(c.query),
  )
  .query("GET /users/:user/wrong", (c) => c.bids.under(c.params.user).by.lot.page())
  .query("GET /bids/:lot", (c) => c.bids.by.lot.page({ equal: [c.params.lot], order: "desc" }));

const lots = {
  a: { seller: "ann", endsMs: 30, slug: "vase" },
  b: { seller: "bob", endsMs: 9 },
  c: { seller: "ann", endsMs: -2.5 },
  d: { seller: "anna", endsMs: 100 },
  e: { seller: "ann", endsMs: 30 },
};

function createHouse() {
  const cluster = inMemory([house]);
  const put = (body: object) => cluster.call("PUT /lots", { body });
  put(lots);
  const read = (route: string, query = {}, params = {}) => cluster.call(route, { query, params });
  const listIds = (...args: Parameters<typeof read>): string =>
    read(...args)
      .body.rows.map(({ id }: { id: string }) => id)
      .join("");
  const putBid = (user: string, id: string, amount: number) =>
    cluster.call("PUT /users/:user/bids/:id", { params: { user, id }, body: { lot: "a", amount } });
  return { cluster, put, read, listIds, putBid };
}

describe("an index", () => {
  test("sorts by its fields and then by id, in either order and within a range", () => {
    const { listIds } = createHouse();
    expect(listIds("GET /lots")).toBe("cbaed");
    expect(listIds("GET /lots", { order: "desc" })).toBe("deabc");
    expect(listIds("GET /lots", { from: 9, to: 100, order: "desc" })).toBe("eab");
    expect(listIds("GET /lots", { from: 100, to: 9 })).toBe("");
    expect(listIds("GET /sellers/:seller", {}, { seller: "ann" })).toBe("cae");
    expect(listIds("GET /sellers/:seller", { to: 30 }, { seller: "ann" })).toBe("c");
  });

  test("shows a command its own writes, but not those of a failed attempt", () => {
    const { cluster, put } = createHouse();
    const { body } = put({
      a: null,
      b: { seller: "bob", endsMs: 500 },
      f: { seller: "x", endsMs: 0 },
    });
    expect(body).toEqual({ byEnd: [..."bdefc"], byId: [..."fedcb"] });
    const attempt = { params: { id: "c" }, body: { seller: "ann", endsMs: 700 } };
    const rows = cluster.call("POST /lots/:id/attempt", attempt).body;
    expect(rows.map(String)).toEqual(["c,-2.5", "f,0", "e,30", "d,100", "b,500"]);
  });

  test("that is unique refuses a duplicate with 409, and the command changes nothing", () => {
    const { put, read, listIds } = createHouse();
    const refused = put({ b: null, f: { seller: "x", endsMs: 0, slug: "vase" } });
    expect(refused).toMatchObject({
      status: 409,
      body: { code: "index.duplicate", detail: "another row of lots has the same slug" },
    });
    expect(listIds("GET /lots")).toBe("cbaed");
    expect(put({ f: { ...lots.a, slug: "new" }, g: { ...lots.a, slug: "new" } }).status).toBe(409);
    expect(put({ a: { ...lots.a, endsMs: 1 } }).status).toBe(200);
    expect(put({ a: null, f: lots.a }).status).toBe(200);
    expect(read("GET /slugs/:slug", {}, { slug: "vase" }).body).toEqual({ id: "f", row: lots.a });
    expect(read("GET /slugs/:slug", {}, { slug: "vas" }).status).toBe(404);
  });

  test("under an owner has only that owner's rows, and is unique among them", () => {
    const { read, listIds, putBid } = createHouse();
    for (const [user, id, amount] of [
      ["u", "x/1", 10],
      ["u", "y", 9],
      ["u/x", "z", 10],
    ] as const)
      expect(putBid(user, id, amount).status).toBe(204);
    expect(putBid("u", "w", 9).status).toBe(409);
    expect(listIds("GET /users/:user/bids", {}, { user: "u" })).toBe("yx/1");
    expect(listIds("GET /users/:user/ids", {}, { user: "u" })).toBe("x/1y");
    expect(listIds("GET /bids/:lot", {}, { lot: "a" })).toBe("u/x/1u%2Fx/zu/y");
    expect(() => read("GET /users/:user/wrong", {}, { user: "u" })).toThrow("{ fields, under: 1 }");
  });

  test("is refused if the schema lacks its field, or on a value", () => {
    // @ts-expect-error: there is no such field
    const misspelt = table(lot, { indexes: { ends: ["ends"] } });
    expect(() => service("x", { misspelt })).toThrow('the index ends has ["ends"]');
    // @ts-expect-error: a value has no indexes
    expect(() => value(lot, { indexes: { ends: ["endsMs"] } })).toThrow('no option "indexes"');
  });

  test("has the types of its fields", () => {
    // @ts-expect-error: a list cannot be indexed
    table(lot, { indexes: { tags: ["tags"] } });
    service("x", house.fields as { lots: ReturnType<typeof declareLots> }).query("GET /x", (c) => {
      expectTypeOf(c.lots.by.seller.page().rows[0]?.row.endsMs).toEqualTypeOf<number | undefined>();
      c.lots.by.seller.page({ equal: ["ann"], from: 1 });
      // @ts-expect-error: `from` limits the seller
      c.lots.by.seller.page({ from: 1 });
      // @ts-expect-error: a seller is a string
      c.lots.by.seller.page({ equal: [1] });
      // @ts-expect-error: there is no such index
      c.lots.by.buyer.page();
    });
    function declareLots() {
      return table(lot, { indexes: { seller: ["seller", "endsMs"] } });
    }
  });
});

describe("a cursor", () => {
  test.each([
    ["GET /lots", "asc", ["cb", "ae", "d"]],
    ["GET /lots", "desc", ["de", "ab", "c"]],
    ["GET /ids", "asc", ["ab", "cd", "e"]],
    ["GET /ids", "desc", ["ed", "cb", "a"]],
  ])("goes on after its row is deleted, for %s in the order %s", (route, direction, pages) => {
    const { put, read, listIds } = createHouse();
    const query = { order: direction, limit: 2, cursor: undefined };
    for (const page of pages) {
      expect(listIds(route, query)).toBe(page);
      query.cursor = read(route, query).body.next;
      put({ [page.slice(-1)]: null });
    }
    expect(query.cursor).toBeNull();
  });

  test("goes on after its row if it has version 1", () => {
    const cursor =
      "3M0fbR5Cskrwh2w11JMNeByGo2iIilQuBN_ls3cxNxUvguNMcnyYpn89L5ob_S4pKKkv5zysAzextXQvtOHD8TiLyrO1fF_xpGgzIlFzvNsOiZv6qR707N0-eHA";
    expect(createHouse().listIds("GET /ids", { cursor })).toBe("cde");
  });

  test("cannot lead out of the range", () => {
    const { read, listIds } = createHouse();
    const { next: cursor } = read("GET /lots", { limit: 1 }).body;
    expect(listIds("GET /lots", { cursor, from: 30, to: 100 })).toBe("ae");
  });

  test("is refused with 400 if it is changed, or belongs to another list or owner", () => {
    const { read, putBid } = createHouse();
    for (const amount of [1, 2]) putBid("u", `bid${amount}`, amount);
    const readNext = (route: string, params = {}): string =>
      read(route, { limit: 1 }, params).body.next;
    const cursor = readNext("GET /lots");
    const flipped = cursor.slice(0, 20) + (cursor[20] === "A" ? "B" : "A") + cursor.slice(21);
    const responses = [
      ...["x", "€", cursor.slice(0, -2), flipped].map((each) =>
        read("GET /lots", { cursor: each }),
      ),
      read("GET /lots", { cursor, order: "desc" }),
      read("GET /ids", { cursor }),
      read(
        "GET /sellers/:seller",
        { cursor: readNext("GET /sellers/:seller", { seller: "ann" }) },
        { seller: "bob" },
      ),
      ...["GET /users/:user/bids", "GET /users/:user/ids"].map((route) =>
        read(route, { cursor: readNext(route, { user: "u" }) }, { user: "v" }),
      ),
    ];
    for (const { status, body } of responses)
      expect([status, body.code]).toEqual([400, "cursor.invalid"]);
  });

  test("shows neither the values nor the id of its row", () => {
    const { put, read } = createHouse();
    put({ "hidden-id": { seller: "ann", endsMs: -9 } });
    const { next } = read("GET /lots", { limit: 1 }).body;
    expect(Buffer.from(next, "base64url").toString("latin1")).not.toContain("hidden-id");
    expect(next).toHaveLength(read("GET /lots", { limit: 2 }).body.next.length);
  });
});

test("a page has at most 1,000 rows", () => {
  const { read } = createHouse();
  for (const limit of ["0", "1001", "x"]) expect(read("GET /lots", { limit }).status).toBe(400);
  expect(read("GET /lots", { limit: "1000" }).body.next).toBeNull();
});

const note = z.object({ title: z.string() });

/** A round of the build takes two such rows. */
const toLongTitle = (nth: number) => `${nth}`.padEnd(66_000);

function createBoard(isIndexed: boolean) {
  const indexes = { title: { fields: ["title"], unique: true }, again: ["title"] } as const;
  const board = service("board", { notes: table(note, isIndexed ? { indexes } : {}) });
  const copy = board.timer("copy", z.string(), (c) => c.notes.set("copy", { title: c.input }));
  return board
    .command("POST /note", { open: true, body: z.string() }, (c) =>
      c.notes.set(c.body, { title: c.body }),
    )
    .command("POST /erase", { open: true, body: z.string() }, (c) => c.notes.delete(c.body))
    .command("POST /copy", { body: z.string() }, (c) => void c.at(c.now, copy, c.body))
    .command("POST /fill", { body: z.int() }, (c) => {
      for (let nth = 0; nth < c.body; nth += 1) c.notes.set(`${nth}`, { title: toLongTitle(nth) });
    })
    .restored((c) => [`found ${c.notes.by.title.find(toLongTitle(59))?.id}`]);
}

test.each([
  ["the service's share", { caller: "root" }],
  ["the share of callers without a login", {}],
])("indexes count in %s, and a deletion makes room again", async (_, origin) => {
  const counts: number[] = [];
  for (const isIndexed of [false, true]) {
    const node = await createQuotaNode([createBoard(isIndexed)], { quotaBytes: 100_000 });
    const add = (nth: number) =>
      node.call("POST /note", `${100 + nth}`, origin).then(
        ({ status }) => status === 204,
        () => false,
      );
    let count = 0;
    while (await add(count)) count += 1;
    counts.push(count);
    expect((await node.call("POST /erase", "100", origin)).body).toBe("true");
    expect([await add(count), await add(count + 1)]).toEqual([true, false]);
  }
  const [plain = 0, indexed = 0] = counts;
  expect(indexed).toBeGreaterThan(plain * 0.4);
  expect(indexed).toBeLessThan(plain * 0.6);
});

test("a timer that stores a duplicate fails, and stays pending", async () => {
  const cluster = inMemory([createBoard(true)]);
  for (const route of ["POST /note", "POST /copy"]) cluster.call(route, { body: "a" });
  await expect(cluster.advance(1)).rejects.toThrow("index.duplicate");
});

test("a `restored` hook can read the index of a large table", async () => {
  const services = [createBoard(true)];
  const source = createBackupCluster({ services: [createBoard(false)] });
  const fill = toCallCommand("POST /fill", { params: {}, query: null, body: 60 });
  source.commit(toRequest({ name: "board" }, fill, { caller: null, idempotencyKey: null }));
  const target = createBackupCluster({ services, allowsRestore: true });
  const { notes } = await target.restore(await source.backUp());
  expect(notes).toContain("found 59");
});
