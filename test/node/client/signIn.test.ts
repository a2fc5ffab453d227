import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { createMembers } from "../../../node/client/members.ts";
import type { Send } from "../../../node/client/retries.ts";
import { createSignIn } from "../../../node/client/signIn.ts";
import { decodeSession, sessionMs } from "../../../node/src/sealed/session.ts";
import { a, b, json, problem } from "./members.ts";

const [alice, bob] = [`0x${"aa".repeat(20)}`, `0x${"bb".repeat(20)}`];
const toSigner = (address: string) => ({ address, sign: async () => `0x${"1B".repeat(65)}` });
const refused = { name: "RefusedError", status: 401, code: "session.invalid" };

/** All tabs share the storage, and get an event after each write. */
beforeEach(() => {
  const [items, events] = [new Map<string, string>(), new EventTarget()];
  vi.stubGlobal("location", { origin: "https://notes.example" });
  vi.stubGlobal("addEventListener", events.addEventListener.bind(events));
  vi.stubGlobal("localStorage", {
    getItem: (key: string) => items.get(key) ?? null,
    setItem(key: string, text: string) {
      items.set(key, text);
      setImmediate(() => events.dispatchEvent(new Event("storage")));
    },
  });
});
afterEach(() => {
  vi.unstubAllGlobals();
  vi.useRealTimers();
});

/** Members whose watch has one row, which names its caller. */
function createSite() {
  const site = {
    ended: new Set<string>(),
    forbidden: new Set<string>(),
    streams: new Map<string, ReadableStreamDefaultController>(),
    onCommand: async (caller: string): Promise<Response> => json(caller),
    openTab(contract = `0x${"c0".repeat(20)}`) {
      const members = createMembers([a, b], () => performance.now(), { configuredOnly: true });
      const timeouts = { timeoutMs: 30_000, onceTimeoutMs: 30_000 };
      const connection = { members, send, discover() {}, token: () => undefined, ...timeouts };
      return createSignIn(connection, { chainId: 1, contract });
    },
  };
  const send: Send = async (_member, path, { headers, method, signal }) => {
    const caller = decodeSession(new Headers(headers).get("authorization") ?? "")?.address ?? "";
    if (site.ended.has(caller) || (caller === "" && path === "/notes"))
      return problem(401, "session.invalid");
    if (site.forbidden.has(path)) return problem(403, "room.forbidden");
    if (path === "/sealed") return json({ issuedMs: 1_000, index: 7, stamp: "0".repeat(32) });
    if (method === "POST") return site.onCommand(caller);
    const body = new ReadableStream({
      start(controller) {
        const data = JSON.stringify({ rows: { [path === "/notes" ? caller : "news"]: 1 } });
        controller.enqueue(Buffer.from(`event: state\nid: 5\ndata: ${data}\n\n`));
        site.streams.set(caller, controller);
        signal?.addEventListener("abort", () => {
          site.streams.delete(caller);
          controller.error(signal.reason);
        });
      },
    });
    return new Response(body, { headers: { "content-type": "text/event-stream" } });
  };
  return site;
}

async function watchAsAlice(route = "GET /notes") {
  const site = createSite();
  const tab = site.openTab();
  await tab.signIn(toSigner(alice));
  const watch = tab.service.watch(route);
  const nextIds = async () => [...((await watch.next()).value?.rows.keys() ?? ["ended"])];
  return { site, tab, watch, nextIds };
}

test("caller is the address in lower case, in all tabs of one cluster, until a sign-out", async () => {
  const site = createSite();
  const tab = site.openTab();
  expect(tab.readCaller()).toBeNull();
  await tab.signIn(toSigner(`0x${"Aa".repeat(20)}`));
  expect(site.openTab().readCaller()).toBe(alice);
  expect(site.openTab(`0x${"c1".repeat(20)}`).readCaller()).toBeNull();
  site.openTab().signOut();
  expect(tab.readCaller()).toBeNull();
});

test("a session has the cluster's time, and lasts seven days on a device whose clock is wrong", async () => {
  vi.useFakeTimers({ toFake: ["Date"] });
  const tab = createSite().openTab();
  const sign = vi.fn(toSigner(alice).sign);
  await tab.signIn({ address: alice, sign });
  expect(sign).toHaveBeenCalledWith(expect.stringContaining("Issued At: 1970-01-01T00:00:01.000Z"));
  vi.setSystemTime(Date.now() + sessionMs - 1);
  expect(tab.readCaller()).toBe(alice);
  vi.setSystemTime(Date.now() + 1);
  expect(tab.readCaller()).toBeNull();
});

test("a refused sign-in throws, and leaves the former user signed in", async () => {
  const { site, tab } = await watchAsAlice();
  site.ended.add(bob);
  await expect(tab.signIn(toSigner(bob))).rejects.toMatchObject(refused);
  expect(tab.readCaller()).toBe(alice);
});

test("a watch that loses access reports its rows as deleted, and then throws", async () => {
  const { site, nextIds } = await watchAsAlice("GET /room");
  expect(await nextIds()).toEqual(["news"]);
  site.forbidden.add("/room");
  site.streams.get(alice)?.close();
  expect(await nextIds()).toEqual([]);
  await expect(nextIds()).rejects.toMatchObject({ code: "room.forbidden" });
});

test("only a refusal of the session makes caller null", async () => {
  const { site, tab } = await watchAsAlice();
  site.onCommand = async () => problem(401, "pin.wrong");
  await expect(tab.service.call("POST /notes")).rejects.toMatchObject({ code: "pin.wrong" });
  expect(tab.readCaller()).toBe(alice);
  site.ended.add(alice);
  await expect(tab.service.call("POST /notes")).rejects.toMatchObject(refused);
  expect(tab.readCaller()).toBeNull();
});

test("a call is repeated as the user who made it, and its refusal does not sign the next user out", async () => {
  const { site, tab } = await watchAsAlice();
  const callers: string[] = [];
  site.onCommand = async (caller) => {
    if (callers.push(caller) > 1) return problem(401, "session.invalid");
    await site.openTab().signIn(toSigner(bob));
    return problem(504, "leader.lost");
  };
  await expect(tab.service.call("POST /notes")).rejects.toMatchObject(refused);
  expect([callers, tab.readCaller()]).toEqual([[alice, alice], bob]);
});

test("after a sign-out in another tab, a watch deletes its rows, closes its stream and throws", async () => {
  const { site, watch, nextIds } = await watchAsAlice();
  expect(await nextIds()).toEqual([alice]);
  const pending = watch.next();
  site.openTab().signOut();
  expect((await pending).value).toMatchObject({
    rows: new Map(),
    changes: [{ id: alice, row: null }],
  });
  expect(site.streams.has(alice)).toBe(false);
  await expect(watch.next()).rejects.toMatchObject(refused);
});

test("after another user's sign-in, a watch has none of the former user's rows", async () => {
  const { site, nextIds } = await watchAsAlice();
  await nextIds();
  const data = JSON.stringify({ changes: [{ id: "late", row: 1 }] });
  site.streams.get(alice)?.enqueue(Buffer.from(`event: change\nid: 6\ndata: ${data}\n\n`));
  await site.openTab().signIn(toSigner(bob));
  expect([await nextIds(), await nextIds()]).toEqual([[], [bob]]);
});

test("a watch whose session the service has ended deletes its rows, and throws", async () => {
  const { site, tab, watch, nextIds } = await watchAsAlice();
  await nextIds();
  site.ended.add(alice);
  site.streams.get(alice)?.error(new Error("closed"));
  expect([await nextIds(), tab.readCaller()]).toEqual([[], null]);
  await expect(watch.next()).rejects.toMatchObject(refused);
});

test("a watch of an open route goes on after a sign-out", async () => {
  const { tab, nextIds } = await watchAsAlice("GET /news");
  await nextIds();
  tab.signOut();
  expect([await nextIds(), await nextIds()]).toEqual([[], ["news"]]);
});

test("a page whose storage is blocked keeps its session in memory", async () => {
  vi.stubGlobal("localStorage", undefined);
  const { tab } = await watchAsAlice();
  expect(await tab.service.call("POST /notes")).toBe(alice);
});
