/** The client for web pages, against whole nodes and a gateway that misbehaves. */
import { expect, onTestFinished, test, vi } from "vitest";
import { openCluster } from "../../../../node/client/page.ts";
import type { board } from "../../../support/services/board.ts";
import { type Forward, startPageBed } from "./pageBed.ts";
import { until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();
const timeoutMs = 120_000;

/** The page begins with the first member, which leads. */
async function start(size: number) {
  const bed = await startPageBed(simulator, size);
  const random = vi.spyOn(Math, "random").mockReturnValue(0);
  const cluster = await openCluster(bed.options).finally(() => random.mockRestore());
  const service = cluster.service<typeof board>();
  return {
    ...bed,
    service,
    post: (body: string) => service.call("POST /posts", { body, timeoutMs }),
    postAnchored: (body: string) => service.call("POST /anchored-posts", { body, timeoutMs }),
    list: async () => Object.values(await service.call("GET /posts", { timeoutMs })),
    /** Resolves once the watch has the table. @returns the posts that it yields, from then on */
    async watch(): Promise<readonly unknown[]> {
      const seen: unknown[] = [];
      const ended = new AbortController();
      onTestFinished(() => ended.abort());
      const changes = service.watch("GET /posts", { signal: ended.signal });
      await changes.next();
      (async () => {
        for await (const change of changes) seen.push(...change.changes.map(({ row }) => row));
      })().catch((error: unknown) => seen.push(error));
      return seen;
    },
  };
}

/** Delivers a call, and changes the member's whole response. */
const alter = (change: (bytes: Uint8Array) => Uint8Array) => async (forward: Forward) =>
  new Response(Buffer.from(change(await (await forward()).bytes())));

/** Delivers a call, and then claims that it was refused. */
const deny = (status: number, code: string) => async (forward: Forward) => {
  await (await forward()).bytes();
  const headers = { "content-type": "application/problem+json" };
  return Response.json({ status, code, title: code, outcome: "definite" }, { status, headers });
};

const attacks = {
  changes: alter((bytes) => bytes.map((byte, at) => (at === 40 ? byte ^ 1 : byte))),
  cuts: alter((bytes) => bytes.subarray(0, -1)),
  denies: deny(400, "request.invalid"),
  "asks for no key": deny(400, "idempotency.unsupported"),
  "invents a result": deny(200, "none"),
  async replays(forward: Forward) {
    await (await forward()).bytes();
    await Promise.all([1, 2].map(forward));
    return await forward();
  },
};

test("the gateway sees neither routes nor texts, and whatever it does, a command runs once", async () => {
  const { gateway, post, postAnchored, list, watch, service } = await start(3);
  const seen = await watch();
  const texts: string[] = [];
  for (const [name, attack] of Object.entries(attacks)) {
    gateway.nextCalls.push(attack);
    expect(await post(`planted ${name}`)).toBe(texts.push(`planted ${name}`));
  }
  // The first request only learns that the command is anchored.
  gateway.nextCalls.push((forward) => forward(), attacks.denies, attacks.replays);
  await postAnchored("planted anchor");
  texts.push("planted anchor");
  expect(await list()).toEqual(texts);
  await until(() => expect(seen).toEqual(texts));
  await expect(service.call("POST /posts", { body: "x".repeat(1_048_576) })).rejects.toMatchObject({
    code: "request.tooLarge",
    outcome: "definite",
  });
  const recorded = Buffer.concat(gateway.bytes).toString("latin1");
  expect(recorded.match(/planted|\/posts|idempotency-key/i)?.[0]).toBeUndefined();
  expect(gateway.requests.filter((request) => !/^\w+ \/\d\/sealed$/.test(request))).toEqual([]);
});

test("a page sends nothing without its member's own key, as with a release that lacks /sealed", async () => {
  const { gateway, service, post } = await start(3);
  const offers = {
    "got the status 404": async () => new Response(null, { status: 404 }),
    "the key is not signed by a member": async (forward: Forward) => {
      const [own, other] = await Promise.all([0, 1].map(async (at) => (await forward(at)).json()));
      return Response.json({ ...Object(own), config: Object(other).config });
    },
    "lists under this URL": (forward: Forward, instance: number) => forward((instance + 1) % 3),
  };
  for (const [message, offer] of Object.entries(offers)) {
    gateway.onKey = offer;
    await until(() =>
      expect(service.call("POST /posts", { body: "", timeoutMs: 500 })).rejects.toMatchObject({
        outcome: "definite",
        message: expect.stringContaining(message),
      }),
    );
  }
  expect(gateway.requests.filter((request) => !/^GET \/\d\/sealed$/.test(request))).toEqual([]);
  gateway.onKey = null;
  expect(await post("first")).toBe(1);
});

test("a watch resumes without a gap if the gateway drops, repeats, swaps or mixes chunks", async () => {
  const { gateway, post, watch } = await start(1);
  let isArmed = false;
  let foreign: Uint8Array = new Uint8Array();
  /** Each gets the first two pieces after the table, which are one change each. */
  const edits: readonly ((first: Uint8Array, second: Uint8Array) => Uint8Array[])[] = [
    (_, second) => [second],
    (first, second) => [first, first, second],
    (first, second) => [second, first],
    (_, second) => [foreign, second],
  ];
  const held = edits.map((): Uint8Array[] => []);
  const watches: (readonly unknown[])[] = [];
  for (const [nth, edit] of edits.entries()) {
    const pieces = held[nth] ?? [];
    const transform = (piece: Uint8Array, out: TransformStreamDefaultController<Uint8Array>) => {
      if (!isArmed || pieces.push(piece) > 2) return out.enqueue(piece);
      const [first = piece, second] = pieces;
      if (nth === 0) foreign = first;
      for (const edited of second === undefined ? [] : edit(first, second)) out.enqueue(edited);
    };
    gateway.nextCalls.push(
      async (forward) =>
        new Response((await forward()).body?.pipeThrough(new TransformStream({ transform }))),
    );
    watches.push(await watch());
  }
  isArmed = true;
  await post("one");
  await until(() => expect(held.flat().length).toBeGreaterThanOrEqual(edits.length));
  await post("two");
  await post("three");
  await until(() => expect(watches).toEqual(edits.map(() => ["one", "two", "three"])));
});

test("a call that times out moves the page's streams off that member", async () => {
  const { gateway, service, post, watch } = await start(1);
  const fetches = vi.spyOn(globalThis, "fetch");
  onTestFinished(() => fetches.mockRestore());
  const seen = await watch();
  const [, stream] = fetches.mock.calls.findLast(([, init]) => init?.credentials === "omit") ?? [];
  expect(stream?.signal?.aborted).toBe(false);
  gateway.nextCalls.push(() => new Promise(() => undefined));
  await service.call("GET /posts", { timeoutMs });
  expect(stream?.signal?.aborted).toBe(true);
  await post("later");
  await until(() => expect(seen).toEqual(["later"]));
});

test("a leader that stops before its response leaves one execution, and a watch without a gap", async () => {
  const { gateway, stop, post, list, watch } = await start(3);
  const seen = await watch();
  await post("before");
  gateway.nextCalls.push(async (forward) => {
    await (await forward()).bytes();
    // The first member leads. The page calls it too, unless it was slow to send its key.
    await stop(0);
    throw new Error("the response is lost");
  });
  expect(await post("during")).toBe(2);
  await post("after");
  expect(await list()).toEqual(["before", "during", "after"]);
  await until(() => expect(seen).toEqual(["before", "during", "after"]));
});

test("after a sleep, a revoked member gets no call although the page has its key, and its stream ends", async () => {
  const { gateway, rpc, members, skip, post, list, watch } = await start(3);
  const seen = await watch();
  rpc.members = members.map((member, instance) => ({ ...member, revoked: instance === 0 }));
  skip(60_000);
  gateway.requests.length = 0;
  expect(await list()).toEqual([]);
  await post("later");
  await until(() => expect(seen).toEqual(["later"]));
  expect(gateway.requests.filter((request) => request.includes("/0/"))).toEqual([]);
  // The read, the command and the new stream.
  expect(gateway.requests.filter((request) => request.startsWith("POST")).length).toBeGreaterThan(
    2,
  );
});

test("a page follows when all members that it knows are replaced", async () => {
  const { rpc, members, skip, stop, post, watch } = await start(3);
  rpc.members = members.slice(0, 1);
  skip(60_000);
  const seen = await watch();
  rpc.members = members.slice(1);
  await stop(0);
  skip(10_000);
  expect(await post("to the new members")).toBe(1);
  await until(() => expect(seen).toEqual(["to the new members"]));
});

test("without its RPC endpoint a page calls for five minutes, and its watch outlasts the outage", async () => {
  const { gateway, rpc, service, skip, post, watch } = await start(1);
  const seen = await watch();
  rpc.fault = "fails";
  skip(60_000);
  await post("in the grace");
  await until(() => expect(seen).toHaveLength(1));
  skip(240_000);
  gateway.requests.length = 0;
  await until(() =>
    expect(service.call("POST /posts", { body: "", timeoutMs: 500 })).rejects.toMatchObject({
      outcome: "definite",
      message: expect.stringContaining("status 503"),
    }),
  );
  expect(gateway.requests).toEqual([]);
  rpc.fault = null;
  await post("afterwards");
  await until(() => expect(seen).toEqual(["in the grace", "afterwards"]));
});

test("commands, also anchored ones, succeed once after a restart and after the key has expired", async () => {
  const { restart, skip, post, postAnchored, list } = await start(1);
  await list();
  await restart(0);
  await postAnchored("restarted");
  skip(2 * 3_600_000);
  await postAnchored("expired");
  await restart(0);
  expect(await list()).toEqual(["restarted", "expired"]);
  expect(await post("plain")).toBe(3);
});

test("an anchored command succeeds once if the page's member has stopped", async () => {
  const { stop, postAnchored, list, rpc, members, skip } = await start(3);
  // A follower, so that no election is needed.
  rpc.members = members.slice(2);
  skip(60_000);
  await list();
  rpc.members = members;
  skip(60_000);
  await list();
  await stop(2);
  await postAnchored("once");
  expect(await list()).toEqual(["once"]);
});
