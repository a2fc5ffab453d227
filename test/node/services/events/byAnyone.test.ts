/** Events that anybody can make a contract write. None delays the others, and little is stored of each. */
import { expect, test } from "vitest";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import { setShowsErrors } from "../../../../node/src/errors.ts";
import { createHandlers, toRequest } from "../../../../node/src/framework/command.ts";
import type { Command } from "../../../../node/src/framework/commandTypes.ts";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { withDeadline } from "../../../../node/src/runtime/hosting/deadline.ts";
import { trackExceptions } from "../../../../node/src/runtime/hosting/failures.ts";
import { createServiceHost } from "../../../../node/src/runtime/hosting/serviceHost.ts";
import { pollAllSources } from "../../../../node/src/services/events/daemon.ts";
import { keepEventsFor, onEvents } from "../../../../node/src/services/events/handlers.ts";
import { events, reports } from "../../../../node/src/services/events/index.ts";
import {
  initialHandlerState,
  newestFirst,
  onChain,
} from "../../../../node/src/services/events/tables.ts";
import { encodeRequest } from "../../../../node/src/stateMachine/request.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";
import { createCurrentMachine, storeOptions } from "../../../support/storeCommands.ts";
import { paid, plainChain, shop } from "./plainChain.ts";

const notes = service("notes", { ...onChain, noted: table(z.string()) });
const [unlucky, endless] = [13, 666];
onEvents(
  notes,
  "stall",
  ({ nth, state, args }, c) => {
    const amount = Number(Object.values(args ?? {})[0]);
    c.noted.set(`${nth} ${state}`, String(amount));
    if (amount === unlucky) throw new Error("that brings bad luck");
    if (amount === endless) for (;;);
  },
  { byAnyone: true },
);
notes
  .query("GET /notes", ({ noted }) => [...noted.entries()].map((row) => row.join(": ")))
  .command("POST /absent", (c) =>
    c.chainHandlers.set("absent/stall", { ...initialHandlerState, taken: 1 }),
  )
  .command("POST /unlucky", (c) => {
    const place = { contract: shop, block: 1, blockHash: "", transaction: "", logIndex: 0 };
    const event = { ...place, source: "stall", nth: 1, name: "Paid", args: { amount: unlucky } };
    c.chainEvents.set(newestFirst("stall", 1), { ...event, state: "reverted" });
    c.chainHandlers.set("notes/stall", { ...initialHandlerState, undo: [1] });
    return c.at(c.now, { service: "notes", timer: "events of stall", schema: z.null() }, null);
  })
  .command("POST /old", { body: z.int() }, (c) => {
    const [[, event] = c.refuse(404, "event.none")] = c.chainEvents.entries("stall/");
    const total = c.body;
    const text = "long ".repeat(1_000);
    const args = { amount: "1", text, list: Array.from({ length: 500 }, () => text) };
    c.chainEvents.set(newestFirst("stall", total), { ...event, nth: total, args });
    const cursor = c.chainCursors.get("stall") ?? c.refuse(404, "cursor.none");
    c.chainCursors.set("stall", { ...cursor, total });
  });

function setUp() {
  const chain = plainChain();
  const cluster = inMemory([events, notes], undefined, (_of, run) => withDeadline(100, run));
  const body = { address: shop, events: [paid], startBlock: 0 };
  cluster.call("PUT /api/v1/events/sources/:name", { params: { name: "stall" }, body });
  return {
    chain,
    cluster,
    get: (path: string) => cluster.call(`GET ${path}`, { query: {} }).body,
    async look() {
      for (const member of cluster.cluster.members) {
        await pollAllSources(cluster.at(events, member, chain.rpc()), reports);
      }
      await cluster.advance(0);
    },
  };
}

test("an event whose handler fails or times out is skipped and listed", async () => {
  const { chain, cluster, look, get } = setUp();
  chain.mine([1]);
  chain.mine([unlucky, 2, endless, 3]);
  await look().catch(() => undefined);
  for (const _ of [1, 2, 3, 4]) {
    // Without a new leader, a timer that failed would wait.
    cluster.killLeader();
    await cluster.advance(0).catch(() => undefined);
  }
  expect(get("/notes")).toEqual(["1 confirmed: 1", "3 confirmed: 2", "5 confirmed: 3"]);
  const passed = { handler: "notes/stall", isPassedOver: true, retryMs: null };
  expect(get("/api/v1/events/unprocessed")).toMatchObject([
    { ...passed, event: { nth: 2 }, error: "that brings bad luck" },
    { ...passed, event: { nth: 4 }, error: "it took too long, 3 times" },
  ]);

  chain.rollBack(1);
  for (const amounts of [[4], []]) chain.mine(amounts);
  await look();
  await look();
  const taken = (get("/notes") as string[]).filter((one) => one.includes("reverted"));
  expect(taken).toEqual(["3 reverted: 2", "5 reverted: 3"]);
});

test("a handler's exception is reported, although its timer succeeds", () => {
  const exceptions = trackExceptions(() => 0);
  const host = createServiceHost({
    url: "http://leader.test",
    cluster: () => ({ chainId: 1, contract: "0x", members: [], departing: [], slots: {} }),
    log: { warn: () => undefined, error: () => undefined },
    count: () => undefined,
    exceptions,
  });
  const machine = createCurrentMachine({
    ...storeOptions,
    handlers: createHandlers([notes], host),
  });
  function execute(index: number, command: Command): string {
    const request = toRequest(notes, command, { caller: null, idempotencyKey: null });
    const position = { index, term: term(1), timeMs: 5 };
    const payload =
      machine.propose(encodeRequest(request), position).payload ?? expect.unreachable();
    const outcome = machine.apply({ ...position, payload });
    return outcome?.kind === "applied" ? outcome.result : expect.unreachable();
  }
  const timerId = JSON.parse(execute(1, ["call", "POST /unlucky", {}, null]).slice(3));
  expect(execute(2, ["timer", timerId])).toBe("204");
  expect(exceptions.list()).toMatchObject([
    { service: "notes", what: "the handler of stall", count: 1 },
  ]);
});

test("long events are truncated, and only the newest events are kept", async () => {
  const { chain, cluster, look, get } = setUp();
  chain.mine([1]);
  await look();
  cluster.call("POST /old", { body: 10_001 });
  chain.mine([2]);
  await look();
  const [last, long, ...others] = get("/api/v1/events") as { nth: number; args: object }[];
  expect(last).toMatchObject({ nth: 10_002, args: { amount: "2" } });
  const text = "long ".repeat(1_000).slice(0, 82);
  expect(long?.args).toEqual({ amount: "1", text, list: Array.from({ length: 10 }, () => text) });
  expect(others).toEqual([]);
});

test("events are kept for a disabled service until it has handled them", async () => {
  keepEventsFor(["absent"]);
  const { chain, cluster, look, get } = setUp();
  chain.mine([1]);
  await look();
  cluster.call("POST /absent");
  cluster.call("POST /old", { body: 2 });
  cluster.call("POST /old", { body: 10_001 });
  chain.mine([2]);
  await look();
  const kept = get("/api/v1/events") as { nth: number }[];
  expect(kept.map(({ nth }) => nth)).toEqual([10_002, 10_001, 2, 1]);
});

test("an event source is read again from the start if the chain reverts more events than are stored", async () => {
  const { chain, cluster, look, get } = setUp();
  chain.mine([1]);
  chain.mine([2]);
  await look();
  cluster.call("POST /old", { body: 10_002 });
  chain.mine([3]);
  await look();
  chain.rollBack(2);
  for (const amounts of [[4], [5], []]) chain.mine(amounts);
  await look();
  await look();
  const confirmed = get("/api/v1/events") as { nth: number; args: object }[];
  expect(confirmed.map(({ nth, args }) => [nth, args])).toEqual([
    [3, { amount: "5" }],
    [2, { amount: "4" }],
    [1, { amount: "1" }],
  ]);
  expect(get("/notes")).toEqual(expect.arrayContaining(["2 confirmed: 4", "3 confirmed: 5"]));
});

function runAsOnRealHardware<Result>(_service: unknown, run: () => Result): Result {
  setShowsErrors(false);
  return run();
}

test.each([
  ["is not stored on real hardware", "sealed", runAsOnRealHardware, /^the message is withheld/],
  ["is shown in memory", "shown", undefined, /^Ada bids 4711$/],
])("the error of a private service's handler %s", async (_title, name, runInScope, message) => {
  const sealed = service(name, { ...onChain, bids: table(z.int(), { private: true }) });
  onEvents(sealed, "vault", () => {
    throw new Error("Ada bids 4711");
  });
  const [chain, cluster] = [plainChain(), inMemory([events, sealed], undefined, runInScope)];
  const body = { address: shop, events: [paid], startBlock: 0 };
  cluster.call("PUT /api/v1/events/sources/:name", { params: { name: "vault" }, body });
  chain.mine([1]);
  for (const member of cluster.cluster.members)
    await pollAllSources(cluster.at(events, member, chain.rpc()), reports);
  await cluster.advance(0);
  expect(cluster.call("GET /api/v1/events/unprocessed", { query: {} }).body).toContainEqual(
    expect.objectContaining({ handler: `${name}/vault`, error: expect.stringMatching(message) }),
  );
});
