/** A token that was issued for a password stays valid while it is in use. */
import { expect, test } from "vitest";
import { calls } from "../../../../node/src/http/etcd/api.ts";
import { fromJson } from "../../../../node/src/http/etcd/json.ts";
import { openStreamHandler, streams } from "../../../../node/src/http/etcd/streams.ts";
import { identify, issuePasswordlessToken } from "../../../../node/src/http/etcd/tokens.ts";
import type { StoreAccess } from "../../../../node/src/runtime/api/storeAccess.ts";
import {
  recordTokenUseService,
  tokenUsesMax,
} from "../../../../node/src/stateMachine/etcd/tokenUses.ts";
import { prefixInterval, toBytes } from "../../../../node/src/store/bytes.ts";
import { visitKeys } from "../../../../node/src/store/keyspace.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { fixture } from "../fixture.ts";
import { base64, client } from "./client.ts";

const { signal } = new AbortController();
const minuteMs = 60_000;
const invalid = "invalid auth token";

/** Anna signs in at the start of a period. */
async function setUp({ quotaBytes = Number.POSITIVE_INFINITY } = {}) {
  const clock = { nowMs: Date.UTC(2030, 0), leaderAheadMs: 0 };
  const leader = { isReachable: true, requestCount: 0 };
  const nowMs = () => clock.nowMs + clock.leaderAheadMs;
  const lone = loneStore({ rootPassword: "", quotaBytes, nowMs });
  const execute = (service: string, command: string) =>
    lone.executeRequest({ caller: null, service, command }, signal);
  const store: StoreAccess = {
    ...lone,
    executeRequest(request, signal) {
      if (request.service === recordTokenUseService) leader.requestCount += 1;
      if (!leader.isReachable) return Promise.reject(new Error("unreachable"));
      return lone.executeRequest(request, signal);
    },
  };
  const overrides = { store, timeMs: () => clock.nowMs };
  const { service } = fixture(overrides);
  const { ask } = client(overrides, "root");
  const anna = { name: "anna", password: "of anna" };
  await ask("etcdserverpb.Auth/UserAdd", anna);
  const { token } = (await ask("etcdserverpb.Auth/Authenticate", anna)) as { token: string };
  const call = { service, caller: "anna", token, address: "", signal };

  /** Lets the time pass, and then waits for the writes that `use` starts. */
  async function after<Result>(minutes: number, use: () => Result): Promise<Awaited<Result>> {
    clock.nowMs += minutes * minuteMs;
    const result = await use();
    await new Promise(setImmediate);
    return result;
  }

  return {
    clock,
    leader,
    ask,
    call,
    after,
    useAfter: (minutes: number, used = token) =>
      after(minutes, () => identify(service, { token: used, socket: null })),
    record: (id: string, endsMs = clock.nowMs + 10 * minuteMs) =>
      execute(recordTokenUseService, JSON.stringify({ id, endsMs })),
    countRecords: () =>
      store.read("local", ({ system }, at) => {
        const keys: string[] = [];
        const interval = prefixInterval(toBytes("auth/used/"));
        visitKeys(system, interval, at.system, ({ key }) => keys.push(key) > 0);
        return keys.length;
      }),
  };
}

test.each([1, 7, 25])(
  "a token that is used every %i minutes stays valid, and ends an hour after its last use",
  async (minutes) => {
    const { useAfter, leader, countRecords } = await setUp();
    for (let passed = minutes; passed < 600; passed += minutes)
      expect(await useAfter(minutes)).toBe("anna");
    expect(leader.requestCount).toBeLessThan(20);
    expect(await countRecords()).toBe(2);
    await expect(useAfter(60)).rejects.toThrow(invalid);
  },
);

test("a token's first half hour needs no write, and later writes leave the clients' revision alone", async () => {
  const { useAfter, leader, ask } = await setUp();
  const readAll = () => ask("etcdserverpb.KV/Range", { key: "AA==", range_end: "AA==" });
  const before = await readAll();
  await useAfter(29);
  expect(leader.requestCount).toBe(0);
  await useAfter(2);
  expect(leader.requestCount).toBe(1);
  expect(await readAll()).toEqual(before);
});

test.each([
  ["etcdserverpb.Lease/LeaseKeepAlive", { ID: "1" }],
  ["etcdserverpb.Watch/Watch", { create_request: { key: base64("a") } }],
])("requests on an open stream of %s keep its token valid, but revive none", async (path, body) => {
  const { call, after, useAfter } = await setUp();
  const streaming = streams[path] ?? expect.unreachable();
  const abort = new AbortController();
  const responses = { send: () => true, end: () => undefined };
  const handler = openStreamHandler(streaming, { ...call, signal: abort.signal }, responses);
  const send = () => handler?.receive(fromJson(streaming.request, body));
  for (let count = 0; count < 9; count += 1) await after(20, send);
  expect(await useAfter(20)).toBe("anna");
  await after(60, send);
  await expect(useAfter(0)).rejects.toThrow(invalid);
  abort.abort();
});

test("a call that needs no login keeps its token valid", async () => {
  const { call, after, useAfter } = await setUp();
  const status = calls["etcdserverpb.Maintenance/Status"] ?? expect.unreachable();
  await after(45, () => status.run({ ...call, caller: null }, {}));
  expect(await useAfter(25)).toBe("anna");
});

test("a token that was issued without a password ends after an hour of use", async () => {
  const { call, useAfter } = await setUp();
  const token = await issuePasswordlessToken(call, "anna");
  expect(await useAfter(45, token)).toBe("anna");
  await expect(useAfter(16, token)).rejects.toThrow(invalid);
});

test.each([
  ["UserChangePassword", { name: "anna", password: "another" }],
  ["UserChangePassword", { name: "root", password: "another" }],
  ["UserDelete", { name: "anna" }],
])("%s %j revokes an extended token", async (method, body) => {
  const { ask, useAfter } = await setUp();
  for (const minutes of [45, 25]) expect(await useAfter(minutes)).toBe("anna");
  await ask(`etcdserverpb.Auth/${method}`, body);
  await expect(useAfter(0)).rejects.toThrow(invalid);
});

test("the leader does not extend a token that another member may have refused", async () => {
  const { clock, useAfter, leader } = await setUp();
  clock.leaderAheadMs = 2 * minuteMs;
  expect(await useAfter(57)).toBe("anna");
  expect(leader.requestCount).toBe(1);
  await expect(useAfter(4)).rejects.toThrow(invalid);
});

test("a failed extension fails no call, and a later use repeats it", async () => {
  const { useAfter, leader } = await setUp();
  leader.isReachable = false;
  for (const minutes of [45, 0, 0]) expect(await useAfter(minutes)).toBe("anna");
  expect(leader.requestCount).toBe(1);
  leader.isReachable = true;
  for (const minutes of [1, 25]) expect(await useAfter(minutes)).toBe("anna");
});

test("a token is extended in a full store", async () => {
  const { ask, useAfter } = await setUp({ quotaBytes: 10_000 });
  const put = () => ask("etcdserverpb.KV/Put", { key: base64("a"), value: "A".repeat(20_000) });
  await put();
  await expect(put()).rejects.toThrow("database space exceeded");
  for (const minutes of [45, 25, 25]) expect(await useAfter(minutes)).toBe("anna");
});

test("the records are limited for each password and in total, and expired ones are deleted", async () => {
  const { record, countRecords, after } = await setUp();
  for (const password of ["first", "second"]) {
    for (let count = 0; count < tokenUsesMax.perPassword; count += 1)
      await record(`${password}/${count}`);
    await expect(record(`${password}/more`)).rejects.toThrow();
  }
  await expect(record("third/0")).rejects.toThrow();
  expect(await countRecords()).toBe(tokenUsesMax.total);
  await after(60, () => record("third/0"));
  expect(await countRecords()).toBe(1);
});
