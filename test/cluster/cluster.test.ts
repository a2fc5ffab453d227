/** A real cluster: anvil, the simulator and three node processes, under several faults. */

import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import {
  type Counter,
  getJson,
  increment,
  type Load,
  type Status,
  startLoad,
} from "../support/clients.ts";
import { leaderPosition, useCluster } from "../support/cluster.ts";

// On a slow machine the leader may change at any time, and an election may take long.
const cluster = useCluster({ nodeEnvironment: { CALL_MS_MAX: "60000" } });
const urls = () => cluster.nodes.map(({ url }) => url);
const positions = [0, 1, 2] as const;

test("every node takes an increment, and every node reads them all", async () => {
  const before = await read(0);
  for (const url of urls()) await increment(url, { by: 2, key: randomUUID() });
  for (const position of positions) expect((await read(position)).value).toBe(before.value + 6);
});

test("a repeated Idempotency-Key gets the first answer, at every node", async () => {
  const first = await increment(url(0), { key: "the-same", by: 5 });
  const again = await Promise.all(urls().map((at) => increment(at, { key: "the-same", by: 5 })));
  for (const answer of again) {
    expect([answer.value, answer.term, answer.index]).toEqual([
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
  await acknowledges(load, 50);
  const leader = await leaderPosition(cluster);
  await cluster.kill(leader, "SIGKILL");
  await acknowledges(load, 50);
  await expectCount(load, before);

  const after = await status(await leaderPosition(cluster));
  expect(after.term).toBeGreaterThan(term);
  await cluster.restart(leader);
  await cluster.waitUntilServing(60_000);
  await catchesUp(leader);
});

test("the cluster writes on while the chain is stopped, and says why it cannot be read", async () => {
  const before = await read(0);
  await cluster.stopChain();
  const load = startLoad(urls(), 4);
  await acknowledges(load, 200);
  await expectCount(load, before);
  type Seen = { readonly chain: { readonly problem?: string } };
  const problem = async () => (await getJson<Seen>(`${url(0)}/status`)).chain.problem;
  await expect.poll(problem).toMatch(/^the chain cannot be reached: rpc 1 .*ECONNREFUSED/);
  await cluster.startChain();
  await expect.poll(problem, { timeout: 60_000 }).toBeUndefined();
});

test("a follower that was stopped for 10 s catches up", async () => {
  const before = await read(0);
  const leader = await leaderPosition(cluster);
  const follower = positions.find((position) => position !== leader) ?? 0;
  const others = urls().filter((_, position) => position !== follower);
  await cluster.kill(follower, "SIGSTOP");
  const load = startLoad(others, 4);
  // In real time, because this scenario is about a process that is stopped for so long.
  await sleep(10_000);
  await cluster.kill(follower, "SIGCONT");
  await expectCount(load, before);
  await catchesUp(follower);
});

test("a restart of all three keeps the value", async () => {
  const before = await read(0);
  await Promise.all(positions.map((position) => cluster.kill(position, "SIGKILL")));
  await Promise.all(positions.map((position) => cluster.restart(position)));
  await cluster.waitUntilServing(60_000);
  for (const position of positions) expect((await read(position)).value).toBe(before.value);
  expect((await increment(url(2), { key: randomUUID() })).value).toBe(before.value + 1);
});

const url = (position: number): string => cluster.nodes[position]?.url ?? "";
const read = (position: number) => getJson<Counter>(`${url(position)}/counter`);
const status = (position: number) => getJson<Status>(`${url(position)}/status`);

/** Waits until `more` calls have been acknowledged from here on. */
async function acknowledges(load: Load, more: number): Promise<void> {
  const target = load.acknowledged() + more;
  await expect.poll(() => load.acknowledged(), { timeout: 60_000 }).toBeGreaterThanOrEqual(target);
}

async function expectCount(load: Load, before: Counter): Promise<void> {
  const { acknowledged } = await load.stop();
  const values = acknowledged.map(({ value }) => value).sort((a, b) => a - b);
  const each = acknowledged.map((_, offset) => before.value + 1 + offset);
  expect(values).toEqual(each);
  const reader = await leaderPosition(cluster);
  expect((await read(reader)).value).toBe(before.value + acknowledged.length);
}

async function catchesUp(position: number): Promise<void> {
  const leader = await status(await leaderPosition(cluster));
  await expect
    .poll(async () => (await status(position)).appliedIndex, { timeout: 60_000 })
    .toBeGreaterThanOrEqual(leader.commitIndex);
}
