import { expect, onTestFinished, test } from "vitest";
import { fromJson } from "../../../../node/src/http/etcd/json.ts";
import { watch } from "../../../../node/src/http/etcd/watch.ts";
import { collectEvents } from "../../../../node/src/http/etcd/watchEvents.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import { watchCreateRequest, watchRequest } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { noBytes, toBytes } from "../../../../node/src/store/bytes.ts";
import { deleteKeys, put } from "../../../../node/src/store/keyspace.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { collectCompacted, currentMoment, emptyStore } from "../../../../node/src/store/store.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { fixture } from "../fixture.ts";
import { base64, client, patience } from "./client.ts";

type WatchMessage = {
  readonly fragment?: boolean;
  readonly events?: readonly { readonly kv: { readonly key: string } }[];
};

test("a large revision is sent in fragments if requested, and otherwise in one message", async () => {
  const { ask, listen } = client();
  const keys = ["a", "b", "c"].map(base64);
  for (const key of keys) {
    await ask("etcdserverpb.KV/Put", { key, value: base64("x".repeat(600_000)) });
  }
  const watching = new AbortController();
  onTestFinished(() => watching.abort());
  const open = (fragment: boolean) => {
    const responses: WatchMessage[] = [];
    const create_request = { key: base64("a"), range_end: base64("z"), prev_kv: true, fragment };
    void listen("etcdserverpb.Watch/Watch", { create_request }, watching.signal, (response) => {
      if ("events" in response) responses.push(response as WatchMessage);
      return true;
    });
    return responses;
  };
  const [whole, fragmented] = [open(false), open(true)];
  await ask("etcdserverpb.KV/DeleteRange", { key: base64("a"), range_end: base64("z") });

  const eventKeys = (responses: readonly WatchMessage[]) =>
    responses.map(({ events = [] }) => events.map(({ kv }) => kv.key));
  await expect.poll(() => eventKeys(whole), patience).toEqual([keys]);
  await expect.poll(() => eventKeys(fragmented), patience).toEqual(keys.map((key) => [key]));
  expect(fragmented.map(({ fragment = false }) => fragment)).toEqual([true, true, false]);
});

test.each([
  ["of an empty range", { range_end: base64("a") }, "mvcc: watcher range is empty"],
  [
    "from a negative revision",
    { start_revision: -4 },
    "etcdserver: mvcc: required revision has been compacted",
  ],
])("a watch %s is refused, as in etcd", async (_name, fields, cancel_reason) => {
  const { listen } = client();
  const watching = new AbortController();
  onTestFinished(() => watching.abort());
  const responses: object[] = [];
  const create_request = { key: base64("b"), ...fields };
  void listen(
    watchPath,
    { create_request },
    watching.signal,
    (response) => responses.push(response) > 0,
  );
  await expect
    .poll(() => responses, patience)
    .toMatchObject([{ watch_id: "-1", canceled: true, cancel_reason }]);
});

const watchPath = "etcdserverpb.Watch/Watch";

/** Puts 2,000 keys in one machine's store, and deletes them in one revision. */
function deleteInOneRevision() {
  const store = emptyStore();
  const key = (at: number) => toBytes(`k${String(at).padStart(4, "0")}`);
  for (let at = 0; at < 2_000; at += 1) {
    put(store.data, { key: key(at), value: noBytes, lease: noBytes, salt: noBytes }, 2);
  }
  deleteKeys(store.data, { from: key(0), to: null }, 3);
  const options = create(watchCreateRequest, { key: key(0), range_end: toBytes("\0") });
  const resumed = { options, intervals: [{ from: key(0), to: null }], readRevision: 2 };
  return { store, steps: collectEvents(resumed, { data: store.data, revision: 3 }) };
}

test("the events of a large revision are collected in steps, and delivered together", () => {
  const { steps } = deleteInOneRevision();
  expect(steps.next().done).toBe(false);
  expect(finish(steps)).toMatchObject({ events: { length: 2_000 }, upTo: 3 });
});

test("a revision that is compacted between two steps is not sent in part", () => {
  const { store, steps } = deleteInOneRevision();
  steps.next();
  store.compacted = 4;
  // Each call removes a thousand old changes: first the puts, then half of the deletions.
  for (const _ of [1, 2, 3]) collectCompacted(store, currentMoment(store));
  expect(finish(steps)).toBeNull();
});

test("a member that is behind a resumed watch's start revision reports progress only once it has caught up", async () => {
  const store = loneStore();
  const { service } = fixture({ store });
  const watching = new AbortController();
  onTestFinished(() => watching.abort());
  const progress: number[] = [];
  const { receive } = watch(
    { service, signal: watching.signal, caller: null, address: "" },
    {
      send({ watch_id, header }) {
        if (watch_id === -1) progress.push(header?.revision ?? 0);
        return true;
      },
      end: () => undefined,
    },
  );
  // The client has seen revision 3 at another member. This one is at revision 1.
  receive(fromJson(watchRequest, { create_request: { key: base64("k"), start_revision: 4 } }));
  receive(fromJson(watchRequest, { progress_request: {} }));
  const { ask } = client({ store });
  for (const key of ["a", "b"]) await ask("etcdserverpb.KV/Put", { key: base64(key) });
  await expect.poll(() => progress, patience).toEqual([3]);
});
