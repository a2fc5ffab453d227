import { assert, expect, onTestFinished, test } from "vitest";
import { fromJson } from "../../../../node/src/http/etcd/json.ts";
import { createOutbox } from "../../../../node/src/http/etcd/outbox.ts";
import { createResponseBudget } from "../../../../node/src/http/etcd/responseBudget.ts";
import { watch } from "../../../../node/src/http/etcd/watch.ts";
import { type WatchResponse, watchRequest } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { fixture } from "../fixture.ts";
import { base64, client, patience } from "./client.ts";

const keyCount = 2_500;
const range = { key: base64("k"), range_end: base64("l") };

/** A store whose keys are all deleted in one revision, with a budget that fits those events for one watch. */
async function open(stallTimeoutMs: number) {
  const store = loneStore();
  const { service } = fixture({ store });
  const { ask } = client({ store });
  const budget = createResponseBudget({ bytesMax: 1, waitingMax: 10, stallTimeoutMs });
  for (let from = 0; from < keyCount; from += 100) {
    const keys = Array.from({ length: 100 }, (_, at) => base64(`k${from + at}`));
    await ask("etcdserverpb.KV/Txn", { success: keys.map((key) => ({ request_put: { key } })) });
  }

  /** A client that reads a long response only when the test calls `take`. */
  function connect() {
    const controller = new AbortController();
    const { signal } = controller;
    const taken = Promise.withResolvers<void>();
    const state = { eventCounts: [] as number[], isWaiting: false, isCut: false };
    const leave = () => {
      controller.abort();
      taken.resolve();
    };
    onTestFinished(leave);
    const outbox = createOutbox(
      {
        address: "",
        signal,
        send: () => true,
        sendLong(response) {
          state.eventCounts.push((response as WatchResponse).events.length);
          return taken.promise;
        },
        progress: () => (state.eventCounts.length === 0 ? null : 0),
        disconnect() {
          state.isCut = true;
          leave();
        },
        drained: () => handler.drained(),
      },
      budget,
    );
    const reserve: typeof outbox.reserve = (bytes) => {
      const reservation = outbox.reserve(bytes);
      state.isWaiting = reservation.ready !== null;
      return reservation;
    };
    const call = { service, signal, caller: null, address: "" };
    const handler = watch(call, { ...outbox, reserve, end: () => undefined });
    handler.receive(fromJson(watchRequest, { create_request: { ...range, prev_kv: true } }));
    return { state, take: () => taken.resolve(), leave };
  }

  const clients = [connect(), connect(), connect()] as const;
  await ask("etcdserverpb.KV/DeleteRange", range);
  return clients;
}

test("watches build the events of a large revision one after another", async () => {
  const clients = await open(2 ** 30);
  const findWaiting = () => clients.filter(({ state }) => state.isWaiting);
  const findServed = () => clients.filter(({ state }) => state.eventCounts.length > 0);
  // Watches count their events in time slices, so any of them may reserve the budget first.
  await expect.poll(() => [findServed().length, findWaiting().length], patience).toEqual([1, 2]);
  const [first, second, third] = [...findServed(), ...findWaiting()];
  assert(first !== undefined && second !== undefined && third !== undefined);
  expect(first.state.eventCounts).toEqual([keyCount]);
  second.leave();
  first.take();
  await expect.poll(() => third.state.eventCounts, patience).toEqual([keyCount]);
  expect(second.state.eventCounts).toEqual([]);
});

test("a watch client that reads nothing is disconnected only while other watches wait", async () => {
  const states = (await open(20)).map(({ state }) => state);
  await expect
    .poll(() => states.toSorted((a, b) => Number(b.isCut) - Number(a.isCut)), patience)
    .toMatchObject([
      { eventCounts: [keyCount], isCut: true },
      { eventCounts: [keyCount], isCut: true },
      { eventCounts: [keyCount], isCut: false },
    ]);
});
