/** Which block a view has, if the endpoints agree on the contract's state at different heights. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import type {
  ContractReader,
  Snapshot,
} from "../../../../node/src/chain/contract/contractReader.ts";
import { createViews } from "../../../../node/src/chain/contract/views.ts";
import type { Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { recordingLog } from "../../../support/recorders.ts";

const orders = [
  [0, 1, 2],
  [0, 2, 1],
  [1, 0, 2],
  [1, 2, 0],
  [2, 0, 1],
  [2, 1, 0],
];

function snapshotAt(number: bigint, text = "the state"): Snapshot {
  const block = { number, hash: `0x${number}`, timestampMs: Number(number) * 1_000 };
  const view = { beginnings: [], roster: {} };
  return { state: { block, view }, text, textWithoutAnchor: text } as unknown as Snapshot;
}

/** @returns a function that reads the view's height, while the endpoints respond in the given order */
function openEndpoints(snapshots: readonly Snapshot[]) {
  const endpoints = snapshots.map((_, position) => ({ name: `rpc ${position}` }) as Endpoint);
  const respond: (() => void)[] = [];
  function getReader(endpoint: Endpoint): ContractReader {
    const position = endpoints.indexOf(endpoint);
    const latest = () => snapshots[position];
    function snapshot(): Promise<Snapshot | undefined> {
      const { promise, resolve } = Promise.withResolvers<void>();
      respond[position] = resolve;
      return promise.then(latest);
    }
    return { snapshot, latest } as ContractReader;
  }
  const { log } = recordingLog();
  const onSettled = () => undefined;
  const views = createViews({
    endpoints,
    quorum: 2,
    getReader,
    confirmations: 1,
    log,
    beginRead: () => onSettled,
  });
  const readHeight = async (order: readonly number[]): Promise<bigint> => {
    const reading = views.read();
    for (const position of order) {
      respond[position]?.();
      await nextTurn();
    }
    return (await reading).block.number;
  };
  return Object.assign(readHeight, { views });
}

test("a stuck endpoint does not take the view below the quorum's height, whenever it responds", async () => {
  for (const first of orders) {
    for (const second of orders) {
      const readHeight = openEndpoints([snapshotAt(1_001n), snapshotAt(1_000n), snapshotAt(5n)]);
      await readHeight(first);
      expect(await readHeight(second), `${first} and ${second}`).toBeGreaterThanOrEqual(1_000n);
    }
  }
});

test("an endpoint at the quorum's height is ignored if it shows another state", async () => {
  const forged = snapshotAt(1_000n, "a forged state");
  const readHeight = openEndpoints([snapshotAt(1_001n), forged, snapshotAt(5n)]);
  for (const order of orders) expect(await readHeight(order)).not.toBe(1_000n);
});

test("the view returns from a height that only one endpoint claims", async () => {
  const readHeight = openEndpoints([snapshotAt(9_999n), snapshotAt(1_000n), snapshotAt(999n)]);
  await readHeight([1, 0, 2]);
  expect(await readHeight([0, 1, 2])).toBe(1_000n);
});

test("one endpoint can neither advance the chain's time nor hold it back", async () => {
  for (const order of orders) {
    const readHeight = openEndpoints([snapshotAt(9_999n), snapshotAt(1_000n), snapshotAt(5n)]);
    await readHeight(order);
    expect(readHeight.views.reachedTimeMs(false)).toBe(1_000_000);
  }
});
