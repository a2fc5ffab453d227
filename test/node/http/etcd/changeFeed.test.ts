/** The change feed, as watches and locks use it. */
import { setImmediate as nextTurn } from "node:timers/promises";
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { fromJson } from "../../../../node/src/http/etcd/json.ts";
import { watch } from "../../../../node/src/http/etcd/watch.ts";
import type { StoreAccess } from "../../../../node/src/runtime/api/storeAccess.ts";
import { clientWork } from "../../../../node/src/runtime/lib/clientWork.ts";
import { type WatchResponse, watchRequest } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { fixture } from "../fixture.ts";
import { base64, client, patience } from "./client.ts";

/** A member that counts its reads and subscribers. */
function createCountingMember() {
  const lone = loneStore();
  const counts = { reads: 0, subscribers: 0 };
  const store: StoreAccess = {
    ...lone,
    read(consistency, read) {
      counts.reads += 1;
      return lone.read(consistency, read);
    },
    subscribe(listener) {
      const unsubscribe = lone.subscribe(listener);
      counts.subscribers += 1;
      return () => {
        counts.subscribers -= 1;
        unsubscribe();
      };
    },
  };
  const { service } = fixture({ store });
  const { ask } = client({ store });
  const ending = new AbortController();
  onTestFinished(() => ending.abort());

  function openStream(caller: string | null = null) {
    const responses: WatchResponse[] = [];
    const errors: unknown[] = [];
    let keepsUp = true;
    const handler = watch(
      { service, signal: ending.signal, caller, address: "" },
      {
        send: (response) => responses.push(response) > 0 && keepsUp,
        end: (error) => void errors.push(error),
      },
    );
    return {
      responses,
      errors,
      request: (body: object) => handler.receive(fromJson(watchRequest, body)),
      revisionsOf: (id: number) =>
        responses
          .filter(({ watch_id }) => watch_id === id)
          .flatMap(({ events }) => events.map(({ kv }) => kv?.mod_revision)),
      lag() {
        keepsUp = false;
      },
      drain() {
        keepsUp = true;
        handler.drained();
      },
    };
  }

  const put = (key: string) => ask("etcdserverpb.KV/Put", { key: base64(key) });

  async function readsForPuts(count: number): Promise<number> {
    const before = counts.reads;
    for (let at = 0; at < count; at += 1) {
      await put("other");
      await nextTurn();
    }
    return counts.reads - before;
  }

  return { store, ask, put, openStream, readsForPuts, counts, ending };
}

const prefix = (name: string) => ({ key: base64(`${name}/`), range_end: base64(`${name}0`) });

test("a write wakes no stream that watches other keys, and closed streams leave nothing behind", async () => {
  const { put, openStream, readsForPuts, counts, ending } = createCountingMember();
  const streams = Array.from({ length: 100 }, (_, at) => {
    const stream = openStream();
    stream.request({ create_request: { key: base64(`key${at}`) } });
    stream.request({ create_request: prefix(`folder${at}`) });
    return stream;
  });
  expect(await readsForPuts(10)).toBeLessThan(50);

  await put("key7");
  await put("folder7/a");
  await expect
    .poll(() => [0, 1].map((id) => streams[7]?.revisionsOf(id)), patience)
    .toEqual([[12], [13]]);
  ending.abort();
  expect(counts.subscribers).toBe(0);
});

test("a write wakes no client that waits for a lock", async () => {
  const { ask, readsForPuts, ending } = createCountingMember();
  const lock = () => ask("v3lockpb.Lock/Lock", { name: base64("l") }, { signal: ending.signal });
  const { key } = await lock();
  const waiting = Array.from({ length: 50 }, () => lock().catch(() => null));
  const readQueue = () => ask("etcdserverpb.KV/Range", prefix("l"));
  await expect.poll(readQueue, patience).toMatchObject({ count: "51" });
  await readsForPuts(5);
  expect(await readsForPuts(10)).toBeLessThan(100);

  await ask("v3lockpb.Lock/Unlock", { key });
  expect(await Promise.race(waiting)).toHaveProperty("key");
});

test("an idle watch survives a compaction and reports the latest revision, while a lagging watch is cancelled", async () => {
  const { ask, put, openStream } = createCountingMember();
  const [idle, lagging] = [openStream(), openStream()];
  idle.request({ create_request: { key: base64("quiet") } });
  lagging.lag();
  lagging.request({ create_request: { key: base64("busy") } });
  for (const _ of [2, 3, 4]) await put("busy");
  await ask("etcdserverpb.KV/Compact", { revision: 4 });
  idle.request({ progress_request: {} });
  lagging.drain();
  await expect
    .poll(() => idle.responses.slice(1), patience)
    .toMatchObject([{ watch_id: -1, header: { revision: 4 } }]);
  await expect
    .poll(() => lagging.responses.slice(1), patience)
    .toMatchObject([{ canceled: true, compact_revision: 4 }]);
});

test("an idle watch is cancelled when its permission is revoked", async () => {
  const { ask, openStream } = createCountingMember();
  const auth = (method: string, body: object) =>
    ask(`etcdserverpb.Auth/${method}`, body, { caller: "root" });
  for (const name of ["root", "reader"]) {
    await auth("UserAdd", { name, options: { no_password: true } });
    await auth("RoleAdd", { name });
    await auth("UserGrantRole", { user: name, role: name });
  }
  const keys = ["kept", "revoked"].map(base64);
  for (const key of keys) await auth("RoleGrantPermission", { name: "reader", perm: { key } });
  await auth("AuthEnable", {});
  const stream = openStream("reader");
  for (const key of keys) stream.request({ create_request: { key } });
  await auth("RoleRevokePermission", { role: "reader", key: keys[1] });
  await expect
    .poll(() => stream.responses.filter(({ canceled }) => canceled), patience)
    .toMatchObject([{ watch_id: 1, cancel_reason: "etcdserver: permission denied" }]);
});

/** Each of these users has its own role, and a stream that watches the key `a/b`. */
async function watchAsUsers(names: readonly string[], { hasTime }: { readonly hasTime: boolean }) {
  const member = createCountingMember();
  const askAsRoot = (method: string, body: object) =>
    member.ask(`etcdserverpb.${method}`, body, { caller: "root" });
  for (const name of new Set(["root", ...names])) {
    await askAsRoot("Auth/UserAdd", { name, options: { no_password: true } });
    await askAsRoot("Auth/RoleAdd", { name });
    await askAsRoot("Auth/UserGrantRole", { user: name, role: name });
    await askAsRoot("Auth/RoleGrantPermission", { name, perm: prefix("a") });
  }
  await askAsRoot("Auth/AuthEnable", {});
  const streams = names.map((name) => member.openStream(name));
  for (const stream of streams) stream.request({ create_request: prefix("a") });
  const timeLeft = vi.spyOn(clientWork, "hasTime").mockReturnValue(hasTime);
  onTestFinished(() => timeLeft.mockRestore());
  return {
    ...member,
    streams,
    timeLeft,
    put: () => askAsRoot("KV/Put", { key: base64("a/b") }),
    revoke: (name: string) => askAsRoot("Auth/UserRevokeRole", { name, role: name }),
    listRevisions: () => streams.map((stream) => stream.revisionsOf(0)),
  };
}

test("the streams that a write wakes share one read of the store", async () => {
  const names = Array<string>(50).fill("ann");
  const { put, counts, listRevisions } = await watchAsUsers(names, { hasTime: true });
  counts.reads = 0;
  await put();
  await expect.poll(listRevisions, patience).toEqual(names.map(() => [2]));
  expect(counts.reads).toBeLessThan(10);
});

test("a stream gets no event after its revocation, although it shares its read with others", async () => {
  const { put, revoke, listRevisions } = await watchAsUsers(["ann", "bob", "eve"], {
    hasTime: true,
  });
  await put();
  await expect.poll(listRevisions, patience).toEqual([[2], [2], [2]]);
  await revoke("bob");
  await put();
  await expect.poll(listRevisions, patience).toEqual([[2, 3], [2], [2, 3]]);
});

test("a stream that has to wait for a later turn is checked against the rights of that turn", async () => {
  const { put, revoke, listRevisions, timeLeft } = await watchAsUsers(["ann", "bob"], {
    hasTime: false,
  });
  await put();
  await expect.poll(() => timeLeft, patience).toHaveBeenCalled();
  await revoke("ann");
  timeLeft.mockRestore();
  await expect.poll(listRevisions, patience).toEqual([[], [2]]);
});

test("a failed read ends all streams that share it", async () => {
  const { store, streams } = await watchAsUsers(["ann", "bob"], { hasTime: true });
  const error = new Error("the node is stopping");
  vi.spyOn(store, "read").mockRejectedValue(error);
  for (const stream of streams) stream.drain();
  await expect
    .poll(() => streams.map(({ errors }) => errors), patience)
    .toEqual([[error], [error]]);
});

test("each watch gets all its changes once and in order, while its client falls behind and catches up", async () => {
  const name = fc.constantFrom("a", "b", "c");
  const step = fc.oneof(
    fc.record({
      kind: fc.constant("write"),
      name,
      keyCount: fc.constantFrom(1, 2, 100),
      times: fc.constantFrom(1, 2),
    }),
    fc.record({
      kind: fc.constant("watch"),
      name,
      isPrefix: fc.boolean(),
      start: fc.integer({ min: 1, max: 12 }),
    }),
    fc.record({ kind: fc.constantFrom("lag", "drain", "wait") }),
  );
  await fc.assert(
    fc.property(fc.array(step, { minLength: 15, maxLength: 30 }), async (steps) => {
      const { ask, openStream, ending } = createCountingMember();
      const stream = openStream();
      const revisions: { name: string; keyCount: number; revision: number }[] = [];
      const watches: { name: string; isPrefix: boolean; start: number }[] = [];
      for (const each of steps) {
        if (each.kind === "write") {
          const success = Array.from({ length: each.keyCount }, (_, at) => ({
            request_put: { key: base64(`${each.name}/${at}`) },
          }));
          // Concurrent writes are committed before the feed reads any of them.
          const write = async () => {
            const { header } = await ask("etcdserverpb.KV/Txn", { success });
            revisions.push({
              ...each,
              revision: Number((header as { revision: string }).revision),
            });
          };
          await Promise.all(Array.from({ length: each.times }, write));
        } else if (each.kind === "watch") {
          const keys = each.isPrefix ? prefix(each.name) : { key: base64(`${each.name}/0`) };
          stream.request({ create_request: { ...keys, start_revision: each.start } });
          watches.push(each);
        } else if (each.kind === "wait") await nextTurn();
        else stream[each.kind]();
      }
      stream.drain();
      const expected = watches.map(({ name, isPrefix, start }) =>
        revisions
          .filter((each) => each.name === name && each.revision >= start)
          .flatMap(({ keyCount, revision }) =>
            Array<number>(isPrefix ? keyCount : 1).fill(revision),
          )
          .sort((a, b) => a - b),
      );
      await expect
        .poll(() => watches.map((_, id) => stream.revisionsOf(id)), patience)
        .toEqual(expected);
      ending.abort();
    }),
    { seed: 1, numRuns: 30 },
  );
});
