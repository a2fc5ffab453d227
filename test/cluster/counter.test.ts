/** The cluster of `npm test`: three node processes register, count, and vote out their leader. */

import { randomUUID } from "node:crypto";
import { expect, test } from "vitest";
import { increment, startLoad } from "../support/clients.ts";
import { leaderPosition, useCluster } from "../support/cluster.ts";
import { watchCounter } from "../support/counter.ts";

// On a slow machine the leader may change at any time, and an election may take long.
const cluster = useCluster({ nodeEnvironment: { CALL_MS_MAX: "60000" } });
const { url, urls, read, status, waitForAcks, expectCount, waitForCatchUp } = watchCounter(cluster);
const positions = [0, 1, 2] as const;

test("every node accepts an increment, and every node reads all increments", async () => {
  const before = await read(0);
  for (const url of urls()) await increment(url, { by: 2, key: randomUUID() });
  for (const position of positions) expect((await read(position)).value).toBe(before.value + 6);
});

test("a repeated Idempotency-Key returns the first response at every node", async () => {
  const first = await increment(url(0), { key: "the-same", by: 5 });
  const again = await Promise.all(urls().map((at) => increment(at, { key: "the-same", by: 5 })));
  for (const response of again) {
    expect([response.value, response.term, response.index]).toEqual([
      first.value,
      first.term,
      first.index,
    ]);
  }
  expect((await read(1)).value).toBe(first.value);
});

test("after kill -9 of the leader under load nothing is lost and nothing applied twice", async () => {
  const before = await read(0);
  const { term } = await status(0);
  const load = startLoad(urls(), 8);
  await waitForAcks(load, 50);
  const leader = await leaderPosition(cluster);
  await cluster.kill(leader, "SIGKILL");
  await waitForAcks(load, 50);
  await expectCount(load, before);

  const after = await status(await leaderPosition(cluster));
  expect(after.term).toBeGreaterThan(term);
  await cluster.restart(leader);
  await cluster.waitUntilServing(60_000);
  await waitForCatchUp(leader);
});
