/** Whole nodes serve `signedIn` routes only to sealed calls with a session. */
import { dirname, join } from "node:path";
import { serialize } from "node:v8";
import { expect, test } from "vitest";
import { hashPassword } from "../../../../node/src/http/etcd/passwords.ts";
import { type SessionStart, sessionMs } from "../../../../node/src/sealed/session.ts";
import { type Adapters, realAdapters } from "../../../../node/src/startup/adapters.ts";
import { freePort } from "../../../support/processes.ts";
import { callSealed } from "../../../support/sealedCalls.ts";
import { createVisitor, site } from "../../../support/sessions.ts";
import { controlAnchors } from "./anchors.ts";
import { toPut } from "./request.ts";
import { createTestBed, type TestNode, until, useSimulator, type Variables } from "./testBed.ts";

const simulator = await useSimulator();
const SERVICES = join(import.meta.dirname, "../../../support/services/diary.ts");
const ROOT_PASSWORD = await hashPassword("of root");
const [alice, bob] = [createVisitor("alice"), createVisitor("bob")];
const refused = { status: 401, body: { code: "session.invalid" } };
const routes = ["POST /days", "GET /days", "GET /me", "GET /me/raw"];

/** By how much the members' HTTP servers lag behind the cluster's time. */
const lag = { ms: 0 };
const startHttp: Adapters["startHttp"] = ({ service, ...options }) =>
  realAdapters.startHttp({
    ...options,
    service: { ...service, timeMs: () => service.timeMs() - lag.ms },
  });

async function serve(
  count: number,
  given: Variables = {},
  adapters: Partial<Adapters> = {},
  probe = "GET /days",
) {
  const bed = createTestBed(simulator, count);
  const { openChain } = controlAnchors(bed);
  const nodes: TestNode[] = [];
  for (let instance = 0; instance < count; instance += 1) {
    const PUBLIC_PORT = `${await freePort()}`;
    const variables = { SERVICES, SITES: site, ROOT_PASSWORD, PUBLIC_PORT, ...given };
    nodes.push(
      await bed.start(variables, { instance, adapters: { openChain, startHttp, ...adapters } }),
    );
    await until(() => expect(bed.chain.listings.size).toBe(instance + 1));
  }
  const node = nodes[0] ?? expect.unreachable();
  for (const each of nodes) {
    await each.waitUntilHealthy();
    await until(async () => {
      bed.chain.mine();
      expect((await call(each, probe, await signIn(each, bob))).status).toBe(200);
    });
  }
  return { bed, node, nodes };
}

function send({ config }: TestNode, route: string, session?: string, more = {}) {
  const headers = { ...(session && { authorization: session }), ...more };
  return callSealed(`http://127.0.0.1:${config.publicPort}`, route, { headers });
}

async function call(...args: Parameters<typeof send>) {
  const response = await send(...args);
  return { status: response.status, body: JSON.parse((await response.text()) || "null") };
}

async function signIn(node: TestNode, visitor: typeof alice, agoMs = 0): Promise<string> {
  lag.ms = agoMs;
  const start = (await call(node, "GET /sealed")).body as SessionStart;
  lag.ms = 0;
  const { id, contract } = (await node.status()).chain;
  const chain = { chainId: id ?? 0, contract: contract ?? "" };
  return await visitor.signSession(chain, start);
}

async function logIn({ request }: TestNode, name = "root", password = "of root") {
  const { body } = await request("POST /v3/auth/authenticate", { name, password });
  return { headers: { authorization: (body as { token: string }).token } };
}

/** `ended` resolves to the whole text of a stream, however it ends. */
async function openStream(node: TestNode, route: string, session: string) {
  const { status, body } = await send(node, route, session, { accept: "text/event-stream" });
  expect(status).toBe(200);
  const pieces: Uint8Array[] = [];
  const sink = new WritableStream({ write: (piece) => void pieces.push(piece) });
  const readText = () => Buffer.concat(pieces).toString();
  return { ended: body?.pipeTo(sink).then(readText, readText) };
}

test.each([
  ["on", ROOT_PASSWORD],
  ["off", ""],
])(
  "with permissions %s, a signedIn route serves only a sealed call with a session",
  async (_, password) => {
    const { node } = await serve(1, {
      ROOT_PASSWORD: password,
      PUBLIC_ROUTES: "GET /me",
      ANCHOR_EVERY_MS: "2592000000",
      CHECKPOINT_MS: "3600000",
    });
    const session = await signIn(node, alice);
    expect((await call(node, "POST /days", session)).body.caller).toBe(alice.address);
    for (const route of ["GET /me", "GET /me/raw", "POST /anchored-day"])
      expect((await call(node, route, session)).body).toBe(alice.address);
    expect((await call(node, "GET /anyone", session)).body).toEqual({ caller: null });
    const expired = await signIn(node, alice, sessionMs);
    const root = password === "" ? {} : await logIn(node);
    for (const route of routes) {
      for (const token of [undefined, expired, session.replace(alice.address, bob.address)])
        expect(await call(node, route, token)).toMatchObject(refused);
      expect(await node.request(route, undefined, root)).toMatchObject(refused);
      const unsealed = await node.request(route, undefined, {
        headers: { authorization: session },
      });
      expect(unsealed.status).toBe(401);
    }
    expect((await fetch(`http://127.0.0.1:${node.config.publicPort}/me`)).status).toBe(404);
    expect((await call(node, "GET /me/served", session, { "x-session": session })).status).toBe(
      401,
    );
    const socket = new WebSocket(`${node.config.endpoint.replace("http", "ws")}/days`);
    const events: unknown[] = [];
    socket.onmessage = ({ data }) => events.push(data);
    await new Promise((resolve) => socket.addEventListener("close", resolve));
    expect(events.join()).not.toContain("rows");
  },
);

test("a visitor and a user of the store with the same name share nothing, and root sees no visitor", async () => {
  const { node } = await serve(1);
  const root = await logIn(node);
  for (const name of [alice.address, `visitor:${alice.address}`]) {
    await node.request("POST /v3/auth/user/add", { name, password: "p" }, root);
    await node.request("POST /v3/auth/user/grant", { user: name, role: "root" }, root);
    const user = await logIn(node, name, "p");
    expect((await node.request("POST /v3/kv/put", toPut("k"), user)).status).toBe(200);
    for (const route of routes)
      expect((await node.request(route, undefined, user)).status).toBe(401);
  }
  const session = await signIn(node, alice);
  expect((await call(node, "GET /staff", session)).status).toBe(404);
  expect((await call(node, "GET /me/staff", session)).status).toBe(401);

  const bobs = await signIn(node, bob);
  const { logIndex } = (await call(node, "POST /days", bobs, { "idempotency-key": "k" })).body;
  await call(node, "DELETE /sign-ins", bobs);
  const { text } = await node.request(`GET /log?from=${logIndex - 1}`, undefined, root);
  expect(text).toContain(`"index":${logIndex + 2}`);
  for (const secret of [bob.address.slice(2), "/days", "sign-ins", "signInsEnded"])
    expect(text).not.toContain(secret);
});

test("ending a user's sign-ins ends their streams at every member, and a new sign-in works at once", async () => {
  const { node, nodes } = await serve(2);
  const follower = nodes[1] ?? expect.unreachable();
  const [phone, laptop] = [await signIn(follower, alice), await signIn(node, alice)];
  const watch = await openStream(follower, "GET /days", phone);
  const ticks = await openStream(follower, "GET /me/ticks", phone);
  expect((await call(node, "DELETE /sign-ins", laptop)).status).toBe(204);
  expect((await call(follower, "POST /days", await signIn(follower, alice))).status).toBe(200);
  expect(await watch.ended).not.toContain("a day");
  await ticks.ended;
  for (const route of routes) expect(await call(follower, route, phone)).toMatchObject(refused);
});

test("a session that expires under an idle watch ends it, although the host sets its clock back", async () => {
  const { node } = await serve(1);
  const session = await signIn(node, alice, sessionMs - 5_000);
  const watch = await openStream(node, "GET /days", session);
  const readWallMs = Date.now;
  // The bed restores the clock.
  Date.now = () => readWallMs() - 86_400_000;
  expect(await watch.ended).toContain("event: state");
  expect(await call(node, "GET /days", session)).toMatchObject(refused);
});

test("a queued call keeps its caller at the next leader, and its key works at another member", async () => {
  let isLeaderDeaf = false;
  let openedCount = 0;
  const holders = new Set<unknown>();
  // The first leader replicates the call, and never learns that it is committed.
  const openPeers: Adapters["openPeers"] = ({ events, ...options }) => {
    openedCount += 1;
    const isLeader = openedCount === 1;
    const message: typeof events.message = (...args) => {
      if (!isLeader || !isLeaderDeaf) events.message(...args);
      if (isLeaderDeaf && serialize(args[1]).includes("POST /days")) holders.add(events);
    };
    return realAdapters.openPeers({ ...options, events: { ...events, message } });
  };
  const { bed, node, nodes } = await serve(3, { SUSPECT_AFTER_MS: "10000" }, { openPeers });
  const [, second = expect.unreachable(), third = expect.unreachable()] = nodes;
  const [alices, bobs] = [await signIn(second, alice), await signIn(second, bob)];
  const key = { "idempotency-key": "first" };
  const { mandate } = bed.chain.ledger();
  isLeaderDeaf = true;
  void call(node, "POST /days", alices, key).catch(() => undefined);
  await until(() => expect(holders.size).toBe(2));
  await node.stop();
  await until(() => {
    bed.stepClock(1_000);
    expect(bed.chain.ledger().mandate).toBeGreaterThan(mandate);
  }, 60);
  bed.setClockSpeed(1);
  const rows = await until(async () => {
    const { status, body } = await call(third, "GET /days", alices);
    expect([status, Object.keys(body).length]).toEqual([200, 1]);
    return body;
  });
  for (const member of [second, third]) {
    const { body } = await call(member, "POST /days", alices, key);
    expect(body).toEqual({ caller: alice.address, logIndex: Number(Object.keys(rows)[0]) });
    expect((await call(member, "POST /days", bobs, key)).body.caller).toBe(bob.address);
  }
  expect((await call(second, "GET /days", alices)).body).toEqual(rows);
});

test("a session is valid at new members, but not under another contract", async () => {
  const { node } = await serve(1);
  const session = await signIn(node, alice);
  await node.stop();
  const replaced = await serve(1);
  expect((await call(replaced.node, "GET /me", session)).body).toBe(alice.address);
  await replaced.node.stop();
  const moved = await serve(1, { CONTRACT_ADDRESS: `0x${"c1".repeat(20)}` });
  expect(await call(moved.node, "GET /me", session)).toMatchObject(refused);
});

test("the log does not tell root who has called an open route", async () => {
  const { node } = await serve(
    1,
    { SERVICES: join(dirname(SERVICES), "stall.ts") },
    {},
    "GET /wares",
  );
  const headers = { "idempotency-key": "k" };
  expect((await call(node, "POST /wares", await signIn(node, alice), headers)).status).toBe(200);
  const { text } = await node.request("GET /log", undefined, await logIn(node));
  expect(text).toContain("stall");
  expect(text).not.toContain(alice.address.slice(2));
});

test("new addresses fill only the anonymous share, and users of the store go on", async () => {
  const { node } = await serve(1, { STORE_ANONYMOUS_QUOTA: "1MiB" });
  const codes = new Set<unknown>();
  for (let count = 0; count < 12; count += 1) {
    const session = await signIn(node, createVisitor(`${count}`));
    codes.add((await call(node, "POST /long-day", session)).body?.code);
  }
  expect([...codes]).toEqual([undefined, "anonymous.full"]);
  expect((await node.request("POST /increment", undefined, await logIn(node))).status).toBe(200);
});
