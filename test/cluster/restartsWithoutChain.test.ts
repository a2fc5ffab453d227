/** Real members restart while the chain is stopped (protocol.md, section 14). */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { NodeStatus } from "../../node/src/runtime/nodeApi.ts";
import { type Counter, getJson, increment, startLoad } from "../support/clients.ts";
import { leaderPosition, useCluster } from "../support/cluster.ts";
import { patienceMs } from "../support/patience.ts";

const cluster = useCluster();
const positions = [0, 1, 2];
const url = (position: number): string => cluster.nodes[position]?.url ?? "";
const status = (position: number) => getJson<NodeStatus>(`${url(position)}/status`);
const health = async (position: number) => (await fetch(`${url(position)}/health`)).json();

test("all members are killed and restarted one after another while the chain is stopped", async () => {
  const before = await increment(url(0));
  const load = startLoad(positions.map(url), 3);
  async function waitForWrites(): Promise<void> {
    const count = load.acknowledged();
    await expect.poll(load.acknowledged).toBeGreaterThan(count + 10);
  }
  await waitForWrites();
  await cluster.stopChain();
  const stoppedMs = performance.now();

  const remaining = new Set(positions);
  while (remaining.size > 0) {
    const leader = await leaderPosition(cluster);
    const [victim = leader] = remaining.has(leader) ? [leader] : remaining;
    remaining.delete(victim);
    await cluster.kill(victim, "SIGKILL");
    await waitForWrites();
    await cluster.restart(victim);
    await cluster.waitUntilServing(patienceMs);
    await waitForWrites();
  }
  for (const position of positions) {
    const outageMs = performance.now() - stoppedMs;
    const { chain } = await status(position);
    expect(chain.stored).toBe(true);
    // No restart has made the view younger than the outage.
    expect(chain.ageMs).toBeGreaterThanOrEqual(Math.floor(outageMs));
    expect(await health(position)).toMatchObject({ ok: true, storedView: expect.anything() });
  }

  await cluster.startChain();
  async function isRecordedEverywhere(): Promise<boolean> {
    const statuses = await Promise.all(positions.map(status));
    return statuses.every(
      ({ chain, leader, mandate }) =>
        !chain.stored && leader?.recorded && leader.mandate === mandate,
    );
  }
  await expect.poll(isRecordedEverywhere).toBe(true);
  const { acknowledged } = await load.stop();
  expect(new Set(acknowledged.map(({ value }) => value)).size).toBe(acknowledged.length);
  for (const position of positions) {
    const { value } = await getJson<Counter>(`${url(position)}/counter`);
    expect(value).toBe(before.value + acknowledged.length);
  }
});

test("a member with a damaged stored view waits for the chain, and says why", async () => {
  const position = ((await leaderPosition(cluster)) + 1) % positions.length;
  await cluster.stopChain();
  await cluster.kill(position, "SIGKILL");
  const path = join(cluster.nodes[position]?.dataDir ?? "", "stored-view");
  await writeFile(
    path,
    (await readFile(path, "utf8")).replace('"revoked":false', '"revoked":true'),
  );
  await cluster.restart(position);
  await expect
    .poll(async () => JSON.stringify(await health(position)))
    .toMatch(/it waits for the chain: .*the file stored-view is damaged/);
  await cluster.startChain();
  await cluster.waitUntilServing(patienceMs);
  expect((await status(position)).chain.stored).toBeUndefined();
});
