/** Watched tables as server-sent events: who gets which changes, and what they cost. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { declareProtection } from "../../../../node/src/framework/protection.ts";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { createApp } from "../../../../node/src/http/app.ts";
import type { NodeApi } from "../../../../node/src/runtime/nodeApi.ts";
import { collectCompacted } from "../../../../node/src/store/store.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { holdTimeouts } from "../../../support/timeouts.ts";
import { fixture } from "../fixture.ts";

const heartbeatMs = 10_000;
const rows = z.record(z.string(), z.string().nullable());
const writes = z.object({ rooms: rows, texts: rows, board: rows }).partial();
type Writes = z.input<typeof writes>;

/** How often handlers have run, and rows have been parsed. The schema refuses the row `rejected`. */
type Probe = { handlers: number; rows: number; rejected?: string };

/** `rooms` has each user's room. Only members of the room "staff" may read `board`. */
function createChat(probe: Probe, isPrivate: boolean) {
  const counted = z.string().refine((text) => {
    probe.rows += 1;
    return text !== probe.rejected;
  });
  const tables = {
    rooms: table(z.string()),
    texts: table(counted, { private: isPrivate }),
    board: table(z.string()),
  };
  return service("chat", tables)
    .command("POST /write", { body: writes }, (c) => {
      for (const name of ["rooms", "texts", "board"] as const)
        for (const [id, row] of Object.entries(c.body[name] ?? {}))
          if (row === null) c[name].delete(id);
          else c[name].set(id, row);
    })
    .command("POST /erase", (c) => c.eraseHistory())
    .watch("GET /texts", ({ texts }) => {
      probe.handlers += 1;
      return texts;
    })
    .watch("GET /room/:user", ({ rooms, texts, params, refuse }) => {
      probe.handlers += 1;
      return texts.under(rooms.get(params.user) ?? refuse(403, "room.none"));
    })
    .watch("GET /link/:room", ({ texts, params }) => texts.under(params.room))
    .watch("GET /board/:user", ({ rooms, board, params, refuse }) =>
      rooms.get(params.user) === "staff" ? board : refuse(403, "staff.only"),
    )
    .watch("GET /either/:user", (c) => (c.rooms.has(c.params.user) ? c.board : c.texts))
    .watch("GET /scan", ({ rooms, board, refuse }) =>
      [...rooms.entries("a")].length > 0 ? board : refuse(403, "staff.none"),
    )
    .watch("GET /many", ({ rooms, board, refuse }) =>
      Array.from({ length: 40 }).some((_, nth) => rooms.has(`ban${nth}`))
        ? refuse(403, "banned")
        : board,
    )
    .watch("GET /timed", ({ board, now, refuse }) =>
      now >= 1_000 && now < 2_000 ? refuse(403, "closed") : board,
    );
}

type Event = { kind: string; id: string; rows?: Record<string, string>; changes?: object[] };

function setUp({
  isPrivate = false,
  ...overrides
}: Partial<NodeApi> & { isPrivate?: boolean } = {}) {
  holdTimeouts();
  const probe: Probe = { handlers: 0, rows: 0 };
  const clock = { nowMs: 0 };
  const services = [createChat(probe, isPrivate)];
  const store = loneStore({ protection: declareProtection(services) }, services);
  const app = createApp({
    ...fixture({ store, timeMs: () => clock.nowMs, ...overrides }),
    services,
  });

  async function post(path: string, body?: Writes): Promise<void> {
    const response = await app.request(path, { method: "POST", body: JSON.stringify(body) });
    expect(response.status).toBe(204);
  }

  async function watch(path: string, lastEventId?: string) {
    const headers = {
      accept: "text/event-stream",
      ...(lastEventId && { "last-event-id": lastEventId }),
    };
    const response = await app.request(path, { headers });
    expect(response.status).toBe(200);
    const reader = response.body?.getReader() ?? expect.unreachable();
    onTestFinished(() => reader.cancel());
    let text = "";
    /** @returns null at the end of the stream */
    async function readPiece(): Promise<string | null> {
      const { value } = await reader.read();
      if (value === undefined) return null;
      const piece = Buffer.from(value).toString();
      text += piece;
      return piece;
    }
    async function next(): Promise<Event | "heartbeat" | "end"> {
      for (let piece: string | null = text; !piece.includes("\n\n");) {
        piece = await readPiece();
        if (piece === null) return "end";
      }
      const block = text.slice(0, text.indexOf("\n\n"));
      text = text.slice(block.length + 2);
      if (block.startsWith(": alive")) return "heartbeat";
      const [, kind, id, data = ""] = /^event: (\w+)\nid: (\d+)\ndata: (.*)$/.exec(block) ?? [];
      return { kind, id, ...JSON.parse(data) };
    }
    return { next, readPiece };
  }

  /** Opens a stream, and reads its first event. */
  async function open(path: string, lastEventId?: string) {
    const stream = await watch(path, lastEventId);
    return { ...stream, first: (await stream.next()) as Event };
  }
  return { probe, clock, store, post, write: (body: Writes) => post("/write", body), watch, open };
}

const state = (rows: object) => ({ kind: "state", id: expect.any(String), rows });
const change = (id: string, row: string | null) => ({
  kind: "change",
  id: expect.any(String),
  changes: [{ id, row }],
});

function fill(count: number, text: string): Record<string, string> {
  return Object.fromEntries(Array.from({ length: count }, (_, nth) => [`${text[0]}${nth}`, text]));
}

test.each([false, true])(
  "two callers get only their own changes (private: %s)",
  async (isPrivate) => {
    const { write, open } = setUp({ isPrivate });
    await write({ rooms: { ada: "a", bob: "ab" }, texts: { "a/0": "old" } });
    const [ada, bob] = [await open("/room/ada"), await open("/room/bob")];
    expect([ada.first, bob.first]).toEqual([state({ 0: "old" }), state({})]);
    await write({ texts: { "ab/1": "for Bob" } });
    await write({ texts: { "a/0": null, "ab/2": "again" } });
    expect(await ada.next()).toEqual(change("0", null));
    expect([await bob.next(), await bob.next()]).toEqual([
      change("1", "for Bob"),
      change("2", "again"),
    ]);
  },
);

test.each<[string, Writes["rooms"]]>([
  ["/room/ada", { ada: null }],
  ["/board/ada", { ada: "guests" }],
  ["/scan", { ada: null }],
  ["/many", { ban7: "yes" }],
])("%s ends as soon as its caller loses access", async (path, rooms) => {
  const { write, open } = setUp();
  await write({ rooms: { ada: "staff" } });
  const [idle, busy] = [await open(path), await open(path)];
  const ending = idle.next();
  await write({ rooms });
  expect(await ending).toBe("end");
  await write({ texts: { "staff/1": "secret" }, board: { 1: "secret" } });
  expect(await busy.next()).toBe("end");
});

test("a caller who moves to another room or table gets its whole state, and then only its changes", async () => {
  const { write, open } = setUp();
  await write({ rooms: { ada: "a" }, texts: { "b/1": "gone", "b/2": "kept" }, board: { 1: "b" } });
  const [room, either] = [await open("/room/ada"), await open("/either/bob")];
  await write({ texts: { "b/1": null } });
  await write({ rooms: { ada: "b", bob: "b" }, texts: { "a/1": "secret" } });
  expect([await room.next(), await either.next()]).toEqual([
    state({ 2: "kept" }),
    state({ 1: "b" }),
  ]);
  await write({ texts: { "a/2": "secret" } });
  await write({ texts: { "b/3": "new" }, board: { 2: "c" } });
  expect([await room.next(), await either.next()]).toEqual([change("3", "new"), change("2", "c")]);
});

test("a slow caller who lost access and got it back sees nothing of the time between", async () => {
  const { write, open, clock } = setUp();
  await write({ rooms: { ada: "staff" } });
  const streams = [await open("/room/ada"), await open("/board/ada"), await open("/timed")];
  await write({ rooms: { ada: null } });
  await write({ texts: { "staff/1": "secret" }, board: { 1: "secret" } });
  await write({ texts: { "staff/1": null }, board: { 1: null } });
  await write({ rooms: { ada: "staff" } });
  clock.nowMs = 60_000;
  for (const stream of streams) expect(await stream.next()).toEqual(state({}));
});

test("a stream goes on with changes if a row that its handler reads is written without effect", async () => {
  const { write, open } = setUp();
  await write({ rooms: { ada: "a" } });
  const stream = await open("/room/ada");
  for (const id of ["1", "2"]) {
    await write({ rooms: { ada: "a" }, texts: { [`a/${id}`]: "hello" } });
    expect(await stream.next()).toEqual(change(id, "hello"));
  }
});

test.each(["/room/ada", "/link/staff", "/board/ada", "/scan", "/many", "/timed"])(
  "no Last-Event-ID gets a new caller of %s a row that was deleted before",
  async (path) => {
    const { write, open } = setUp();
    await write({ rooms: { ban3: "yes" } });
    await write({ texts: { "staff/1": "secret" }, board: { 1: "secret" } });
    await write({ texts: { "staff/1": null }, board: { 1: null } });
    await write({ rooms: { ada: "staff", ban3: null } });
    const { first } = await open(path);
    const earlierIds = Array.from({ length: Number(first.id) }, (_, id) => String(id));
    for (const id of [...earlierIds, "999", "-1", "2.5", "x", "9".repeat(30)])
      expect((await open(path, id)).first, id).toEqual(state({}));
  },
);

test.each(["/texts", "/board/ada"])(
  "%s resumes with each change after Last-Event-ID",
  async (path) => {
    const { write, open } = setUp();
    await write({ rooms: { ada: "staff" } });
    const { first } = await open(path);
    await write({ texts: { 1: "a" }, board: { 1: "a" } });
    await write({ rooms: fill(100, "other users") });
    await write({ texts: { 1: null }, board: { 1: null } });
    const resumed = await open(path, first.id);
    expect([resumed.first, await resumed.next()]).toEqual([change("1", "a"), change("1", null)]);
  },
);

test("a stream sends no erased change", async () => {
  const { write, post, open } = setUp({ isPrivate: true });
  const slow = await open("/texts");
  await write({ texts: { 1: "secret" } });
  await write({ texts: { 1: null } });
  await post("/erase");
  expect([await slow.next(), (await open("/texts", slow.first.id)).first]).toEqual([
    state({}),
    state({}),
  ]);
});

test("a caller who loses access by time gets no further change, and an idle stream ends at its heartbeat", async () => {
  const { write, open, clock } = setUp();
  const idle = await open("/timed");
  clock.nowMs = 1_000;
  vi.advanceTimersByTime(heartbeatMs);
  expect(await idle.next()).toBe("end");
  clock.nowMs = 0;
  const busy = await open("/timed");
  clock.nowMs = 1_000;
  await write({ board: { 1: "secret" } });
  expect(await busy.next()).toBe("end");
});

test("writes to other tables do not delay a heartbeat, and an unhealthy member ends the stream instead", async () => {
  const health = vi.fn<NodeApi["health"]>();
  health.mockReturnValueOnce({ ok: true }).mockReturnValue({ ok: false, reason: "cut off" });
  const { write, open } = setUp({ health });
  const stream = await open("/texts");
  for (const expected of ["heartbeat", "end"]) {
    const next = stream.next();
    vi.advanceTimersByTime(heartbeatMs - 500);
    await write({ board: { 1: expected } });
    vi.advanceTimersByTime(500);
    expect(await next).toBe(expected);
  }
});

test("a write runs only the handlers of the streams that it concerns", async () => {
  const { write, open, probe } = setUp();
  const users = Object.keys(fill(100, "user"));
  await write({ rooms: Object.fromEntries(users.map((user) => [user, user])) });
  const streams = await Promise.all(users.map((user) => open(`/room/${user}`)));
  const events = streams.map((stream) => stream.next());
  probe.handlers = 0;
  await write({ board: { 1: "a" }, rooms: { other: "a" }, texts: { "other/1": "a" } });
  await write({ texts: { "u1/1": "a" } });
  await write({ rooms: { u2: null } });
  expect([await events[1], await events[2]]).toEqual([change("1", "a"), "end"]);
  expect(probe.handlers).toBe(2);
});

test("all streams share the encoding of a state and of a change, while other tables change", async () => {
  const { write, open, probe } = setUp();
  await write({ texts: fill(50, "a".repeat(1_000)) });
  probe.rows = 0;
  const streams = [];
  for (let nth = 0; nth < 30; nth += 1) {
    streams.push(await open("/texts"));
    await write({ board: { 1: `${nth}` } });
  }
  expect(probe.rows).toBe(50);
  await write({ texts: { b: "new" } });
  probe.rows = 0;
  for (const event of await Promise.all(streams.map((stream) => stream.next())))
    expect(event).toEqual(change("b", "new"));
  expect(probe.rows).toBe(1);
});

test("a shared state is never stale", async () => {
  const { write, open } = setUp();
  const expected: Record<string, string> = {};
  const steps = [{ a: "1", b: "1", c: "1" }, { b: "2" }, { c: "2" }, { b: null }, { bb: "3" }];
  for (const texts of steps) {
    await write({ texts: texts as Writes["texts"] });
    for (const [id, row] of Object.entries(texts))
      if (row === null) delete expected[id];
      else expected[id] = row;
    expect((await open("/texts")).first).toEqual(state(expected));
  }
});

test("many streams take turns, so that a call need not wait for all of them", async () => {
  const { write, open, probe } = setUp();
  const streams = await Promise.all(Array.from({ length: 300 }, () => open("/texts")));
  const events = streams.map((stream) => stream.next());
  probe.handlers = 0;
  const runsByTurn = [];
  await write({ texts: { a: "1" } });
  for (let seen = 0; seen < 300; seen = probe.handlers) {
    await nextTurn();
    runsByTurn.push(probe.handlers - seen);
  }
  await Promise.all(events);
  expect(Math.max(...runsByTurn)).toBeLessThanOrEqual(32);
});

test("a client that reads nothing costs no work, and later gets every change in order", async () => {
  const { write, open, probe } = setUp();
  const stream = await open("/texts");
  probe.handlers = 0;
  const texts = Array.from({ length: 200 }, (_, nth) => String(nth).padEnd(1_000));
  for (const text of texts) await write({ texts: { a: text } });
  expect(probe.handlers).toBe(0);
  expect((await stream.readPiece())?.length).toBeLessThan(20_000);
  for (const text of texts) expect(await stream.next()).toEqual(change("a", text));
});

test("a table beyond the limit of a query is sent in small pieces, as it was at one revision", async () => {
  const { write, watch, probe } = setUp();
  const parts = [..."abcdefghijklmnopqrstuv"].map((letter) => fill(100, letter.repeat(10_000)));
  for (const texts of parts) await write({ texts });
  probe.rows = 0;
  const stream = await watch("/texts");
  await stream.readPiece();
  expect(probe.rows).toBe(2);
  await write({ texts: { v0: null } });
  const { rows = {} } = (await stream.next()) as Event;
  expect([Object.keys(rows).length, Object.hasOwn(rows, "v0")]).toEqual([2_200, true]);
  expect(await stream.next()).toEqual(change("v0", null));
});

test("a stream ends if its state is compacted before the client has read it", async () => {
  const { write, watch, store } = setUp();
  await write({ texts: fill(10, "a".repeat(10_000)) });
  const stream = await watch("/texts");
  for (const a9 of ["new", "newer", "newest"]) await write({ texts: { a9 } });
  await store.read("local", (stored, at) =>
    collectCompacted(stored, { ...at, compacted: at.data }),
  );
  expect(await stream.next()).toBe("end");
});

test("a change that the schema rejects is replaced by the whole state", async () => {
  const { write, open, probe } = setUp();
  const stream = await open("/texts");
  await write({ texts: { a: "bad" } });
  await write({ texts: { a: "good" } });
  probe.rejected = "bad";
  expect(await stream.next()).toEqual(state({ a: "good" }));
  await write({ texts: { a: "next" } });
  expect(await stream.next()).toEqual(change("a", "next"));
});

test("a heartbeat's id skips the writes to other tables, and a stream resumes from it", async () => {
  const { write, open } = setUp({ health: () => ({ ok: true }) });
  const stream = await open("/texts");
  await write({ board: { 1: "a" } });
  const piece = stream.readPiece();
  vi.advanceTimersByTime(heartbeatMs);
  const id = String(Number(stream.first.id) + 1);
  expect(await piece).toBe(`: alive\nid: ${id}\n\n`);
  await write({ texts: { 1: "new" } });
  expect((await open("/texts", id)).first).toEqual(change("1", "new"));
});

test("streams that open together share their check with the leader", async () => {
  const { open, store } = setUp();
  const read = vi.spyOn(store, "read");
  await Promise.all(Array.from({ length: 100 }, () => open("/texts")));
  const checks = read.mock.calls.filter(([consistency]) => consistency === "linearizable");
  expect([1, 2]).toContain(checks.length);
});
