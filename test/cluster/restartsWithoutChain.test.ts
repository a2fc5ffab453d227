/** Real members restart while the chain is stopped (protocol.md, section 14). */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import type { NodeStatus } from "../../node/src/runtime/api/status.ts";
import { type Counter, getJson, increment, startLoad } from "../support/clients.ts";
import { leaderPosition, useCluster } from "../support/cluster.ts";
import { patienceMs } from "../support/patience.ts";
import { freePort } from "../support/processes.ts";
import { createChainClient } from "./attacks/kit/contract.ts";

/** The positions of the nodes that start with an RPC endpoint that refuses connections. */
const cutOff = new Set<number>();
const closedEndpoint = `http://127.0.0.1:${await freePort()}`;
const cluster = useCluster({
  adaptNode: (number, command) =>
    cutOff.has(number - 1)
      ? { ...command, env: { ...command.env, RPC_URLS: closedEndpoint } }
      : command,
});
const positions = [0, 1, 2];
const url = (position: number): string => cluster.nodes[position]?.url ?? "";
const status = (position: number) => getJson<NodeStatus>(`${url(position)}/status`);
const health = async (position: number) => (await fetch(`${url(position)}/health`)).json();
const getFilePath = (position: number) =>
  join(cluster.nodes[position]?.dataDir ?? "", "stored-view");
const readStoredView = (position: number) => readFile(getFilePath(position), "utf8");
const findFollower = async () => ((await leaderPosition(cluster)) + 1) % positions.length;

async function restartWith(position: number, storedView: string): Promise<void> {
  await cluster.kill(position, "SIGKILL");
  await writeFile(getFilePath(position), storedView);
  await cluster.restart(position);
}

async function expectToWait(position: number, reason: string): Promise<void> {
  await expect
    .poll(async () => JSON.stringify(await health(position)))
    .toMatch(new RegExp(`it waits for the chain: .*a stored view: ${reason}`));
}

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
    await load.slowDuring(cluster.waitUntilServing(patienceMs));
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

  await load.slowDuring(cluster.startChain());
  async function isRecordedEverywhere(): Promise<boolean> {
    const statuses = await Promise.all(positions.map(status));
    return statuses.every(
      ({ chain, leader, mandate }) =>
        !chain.stored && leader?.recorded && leader.mandate === mandate,
    );
  }
  await load.slowDuring(vi.waitUntil(isRecordedEverywhere, { timeout: patienceMs, interval: 200 }));
  const { acknowledged } = await load.stop();
  expect(new Set(acknowledged.map(({ value }) => value)).size).toBe(acknowledged.length);
  for (const position of positions) {
    const { value } = await getJson<Counter>(`${url(position)}/counter`);
    expect(value).toBe(before.value + acknowledged.length);
  }
});

test("a member with a damaged stored view waits for the chain, and says why", async () => {
  const position = await findFollower();
  await cluster.stopChain();
  const intact = await readStoredView(position);
  await restartWith(position, intact.replace('"revoked":false', '"revoked":true'));
  await expectToWait(position, "the file stored-view is damaged");
  await cluster.startChain();
  await cluster.waitUntilServing(patienceMs);
  expect((await status(position)).chain.stored).toBeUndefined();
});

test("a member that alone is cut off starts from its current view, but not from one before a change of the rules", async () => {
  const position = await findFollower();
  const chain = createChainClient(cluster.rpcUrl, cluster.deployment.contract);
  const outdated = await readStoredView(position);
  await chain.requireUpToDate();
  for (const each of positions)
    await expect.poll(() => readStoredView(each)).toContain('"tcbUpToDateRequired":true');
  const current = await readStoredView(position);
  // The other members now refuse a proof that names the stored block.
  await chain.ask("anvil_mine", "0xa", "0x12c");

  cutOff.add(position);
  await restartWith(position, outdated);
  await expectToWait(position, "the other members have read other allow-lists");
  await restartWith(position, current);
  await cluster.waitUntilServing(patienceMs);
  expect((await status(position)).chain.stored).toBe(true);
});
