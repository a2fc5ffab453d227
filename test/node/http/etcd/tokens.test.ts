/** A token becomes invalid when the password or user that it was issued for changes. */
import { expect, test, vi } from "vitest";
import { createApp } from "../../../../node/src/http/app.ts";
import { identify, issuePasswordlessToken } from "../../../../node/src/http/etcd/tokens.ts";
import { CallError } from "../../../../node/src/runtime/calls/calls.ts";
import { secretKey } from "../../../../node/src/stateMachine/etcd/rights.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { holdTimeouts } from "../../../support/timeouts.ts";
import { fixture } from "../fixture.ts";
import { base64, client, patience } from "./client.ts";

const { signal } = new AbortController();

/** Root, and anna, who may read and write all keys that begin with "a". */
async function setUpUsers() {
  const store = loneStore({ rootPassword: "" });
  const { service } = fixture({ store });
  const rootClient = client({ store }, "root");
  const manage = (name: string, body: object) => rootClient.ask(`etcdserverpb.Auth/${name}`, body);
  const addAnna = async () => {
    await manage("UserAdd", { name: "anna", password: "of anna" });
    await manage("UserGrantRole", { user: "anna", role: "a" });
  };
  await manage("RoleAdd", { name: "a" });
  const perm = { permType: "READWRITE", key: base64("a"), range_end: base64("b") };
  await manage("RoleGrantPermission", { name: "a", perm });
  await addAnna();
  const call = { service, caller: null, address: "", signal };
  return {
    ...rootClient,
    store,
    manage,
    addAnna,
    proven: (name: string) => issuePasswordlessToken(call, name),
    async signIn(name: string, password: string) {
      const { token } = await rootClient.ask("etcdserverpb.Auth/Authenticate", { name, password });
      return token as string;
    },
    whoIs: (token: string) => identify(service, { token, socket: null }),
    service,
  };
}

test("a token expires by the cluster's time, and a token issued while the clock was ahead is refused", async () => {
  const { service, proven } = await setUpUsers();
  const token = await proven("anna");
  const identifyAfter = (minutes: number) => {
    const timeMs = () => Date.now() + minutes * 60_000;
    return identify({ ...service, timeMs }, { token, socket: null });
  };
  for (const minutes of [-2, 30]) expect(await identifyAfter(minutes)).toBe("anna");
  for (const minutes of [-2_880, 61])
    await expect(identifyAfter(minutes)).rejects.toThrow("invalid auth token");
});

test("changing root's password replaces the token secret and invalidates all tokens", async () => {
  const { manage, store, proven, signIn, whoIs } = await setUpUsers();
  const secret = () => store.read("local", (_store, _at, lookup) => lookup(secretKey));
  const tokens = [await proven("root"), await signIn("anna", "of anna")];
  expect(await Promise.all(tokens.map(whoIs))).toEqual(["root", "anna"]);
  const known = await secret();
  await manage("UserChangePassword", { name: "root", password: "another" });
  for (const token of tokens) await expect(whoIs(token)).rejects.toThrow("invalid auth token");
  expect(await whoIs(await signIn("root", "another"))).toBe("root");
  expect(await secret()).not.toBe(known);
});

test("changing a non-root user's password invalidates only that user's tokens", async () => {
  const { manage, proven, signIn, whoIs } = await setUpUsers();
  const [root, anna] = [await proven("root"), await signIn("anna", "of anna")];
  await manage("UserChangePassword", { name: "anna", password: "another" });
  expect(await whoIs(root)).toBe("root");
  await expect(whoIs(anna)).rejects.toThrow("invalid auth token");
});

test("a deleted user's tokens are invalid for a new user of the same name", async () => {
  const { manage, addAnna, proven, signIn, whoIs } = await setUpUsers();
  const tokens = [await proven("anna"), await signIn("anna", "of anna")];
  await manage("UserDelete", { name: "anna" });
  await addAnna();
  for (const token of tokens) await expect(whoIs(token)).rejects.toThrow("invalid auth token");
  expect(await whoIs(await proven("anna"))).toBe("anna");
});

test("a workload cannot sign in with a password, even if one was set", async () => {
  const { manage, signIn } = await setUpUsers();
  const name = `${"a1".repeat(20)}/${"c0".repeat(32)}`;
  await manage("UserAdd", { name, password: "of nobody" });
  await expect(signIn(name, "of nobody")).rejects.toThrow("authentication failed");
});

test("a snapshot contains the clients' keys, and no credentials", async () => {
  const { ask, store, proven } = await setUpUsers();
  await ask("etcdserverpb.KV/Put", { key: base64("a"), value: base64("1") });
  await proven("root");
  const [system, ...data] = (await store.copy()).listing.lists;
  expect(data.flat().map(({ key }) => key)).toEqual(["a"]);
  expect(system?.map(({ key }) => key)).not.toContain("auth/secret");
  expect(JSON.stringify(system)).not.toContain("scrypt");
});

test("a watch ends when its token is invalidated", async () => {
  const { ask, manage, store, signIn } = await setUpUsers();
  const token = await signIn("anna", "of anna");
  const watching = client({ store }, "anna", token);
  const responses: object[] = [];
  const ended = watching
    .listen(
      "etcdserverpb.Watch/Watch",
      { create_request: { key: base64("a") } },
      signal,
      (response) => responses.push(response) > 0,
    )
    .catch(({ message }: Error) => message);
  await expect.poll(() => responses.length, patience).toBe(1);
  await manage("UserChangePassword", { name: "anna", password: "another" });
  expect(await ended).toContain("auth token has ended");
  await ask("etcdserverpb.KV/Put", { key: base64("a"), value: base64("1") });
  await new Promise(setImmediate);
  expect(responses.length).toBe(1);
});

test("a table stream ends when its token is invalidated", async () => {
  const { manage, store, signIn } = await setUpUsers();
  await manage("UserGrantRole", { user: "anna", role: "root" });
  const headers = {
    authorization: await signIn("anna", "of anna"),
    accept: "text/event-stream",
  };
  holdTimeouts();
  const { body } = await createApp(fixture({ store })).request("/flags", { headers });
  const stream = body?.getReader() ?? expect.fail("there is no stream");
  expect(Buffer.from((await stream.read()).value ?? []).toString()).toContain("event: state");
  await manage("UserChangePassword", { name: "anna", password: "another" });
  vi.advanceTimersByTime(10_000);
  expect(await stream.read()).toMatchObject({ done: true });
});

test("an uncommitted read checks tokens locally at a node that is disconnected from its cluster", async () => {
  const { manage, store, proven } = await setUpUsers();
  await manage("UserGrantRole", { user: "anna", role: "root" });
  const [anna, headers] = [await proven("anna"), new Headers()];
  const unavailable = { code: "node.unavailable", reason: "it waits for the others" } as const;
  const read: typeof store.read = async (consistency, reader) => {
    if (consistency !== "uncommitted") throw new CallError(unavailable, unavailable.reason);
    return store.read(consistency, reader);
  };
  const app = createApp(fixture({ store: { ...store, read } }));
  const statusFor = async (token: string) => {
    headers.set("authorization", token);
    return (await app.request("/counter?consistency=uncommitted", { headers })).status;
  };
  expect(await statusFor(anna)).toBe(200);
  expect(await statusFor("made up")).toBe(401);
});
