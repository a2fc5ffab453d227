import { expect, test } from "vitest";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { createIndexBuilder } from "../../../../node/src/runtime/hosting/indexBuilder.ts";
import { createLookup } from "../../../../node/src/stateMachine/etcd/rights.ts";
import { noBytes, toBytes } from "../../../../node/src/store/bytes.ts";
import { put } from "../../../../node/src/store/keyspace.ts";
import { currentMoment, emptyStore, type Store } from "../../../../node/src/store/store.ts";
import { isUpToDate } from "../../../../node/src/store/tableIndex.ts";

function createStore(rowCount: number, value: string): Store {
  const store = emptyStore();
  for (let nth = 0; nth < rowCount; nth += 1) {
    const key = toBytes(`dstack-cluster/hall/seats/${nth}`);
    put(store.data, { key, value: toBytes(value), lease: noBytes, salt: noBytes }, 2);
  }
  return store;
}

function createBuilder(first: Store, upgrade: (row: unknown) => unknown = (row) => row) {
  const state = { store: first, nowMs: 0, errors: [] as unknown[] };
  const seats = table(z.object({ rank: z.int() }), { indexes: { rank: ["rank"] }, upgrade });
  const { sweep } = createIndexBuilder({
    services: [service("hall", { seats })],
    replicated: {
      read: (read) => read(state.store, currentMoment(state.store), createLookup(state.store, 1)),
    },
    nowMs: () => state.nowMs,
    log: { error: (fields) => void state.errors.push(fields) },
    count: () => undefined,
  });
  const countEntries = () =>
    state.store.tableIndexes.filter(isUpToDate).map(({ built }) => built.entries.size);
  return { state, sweep, countEntries };
}

test("the builder takes several turns for a large table, and builds again after a snapshot", async () => {
  const { state, sweep, countEntries } = createBuilder(createStore(5_000, '{"rank":1}'));
  const sweepAndCount = () => {
    sweep();
    return countEntries();
  };
  expect(sweepAndCount()).toEqual([]);
  await expect.poll(countEntries).toEqual([5_000]);
  state.store = createStore(3, '{"rank":1}');
  await expect.poll(sweepAndCount).toEqual([3]);
});

test("an `upgrade` that never ends is interrupted, reported, and tried again later", async () => {
  let isEndless = true;
  const { state, sweep, countEntries } = createBuilder(createStore(1, "{}"), () => {
    while (isEndless);
    return { rank: 1 };
  });
  sweep();
  await expect.poll(() => state.errors).toMatchObject([{ service: "hall", what: "an index" }]);
  isEndless = false;
  sweep();
  expect(countEntries()).toEqual([]);
  state.nowMs += 10_000;
  sweep();
  await expect.poll(countEntries).toEqual([1]);
});
