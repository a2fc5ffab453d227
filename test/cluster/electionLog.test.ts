/** What the members of a real cluster report about elections, and the names that they use. */
import { readFile } from "node:fs/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { LiveReport } from "../../node/src/runtime/api/liveReport.ts";
import type { NodeStatus } from "../../node/src/runtime/api/status.ts";
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";
import type { Cluster } from "../../scripts/local/clusterType.ts";
import { startCluster } from "../../scripts/local/launch.ts";
import { rpc } from "../support/anvil.ts";
import { getJson } from "../support/clients.ts";
import { sharedFolder } from "../support/folders.ts";

const patience = { timeout: 90_000 };
const dataDir = sharedFolder();
// The tests share one cluster: each continues where the last one ended.
let cluster: Cluster;

beforeAll(async () => {
  const nodeEnvironment = { CHECKPOINT_MS: "200" };
  cluster = await startCluster({ dataDir, basePort: await findBasePort(4), nodeEnvironment });
});
afterAll(() => cluster.stop());

const nameAt = (position: number): string => `node${position + 1}`;
const urlAt = (position: number): string => cluster.nodes[position]?.url ?? "";
const statusAt = (position: number) => getJson<NodeStatus>(`${urlAt(position)}/status`);
const reportAt = (position: number) => getJson<LiveReport>(`${urlAt(position)}/ws/metrics`);

async function messagesAt(position: number): Promise<readonly string[]> {
  return (await reportAt(position)).electionEvents.map(({ message }) => message);
}

async function logAt(position: number): Promise<readonly Record<string, unknown>[]> {
  const text = await readFile(cluster.layout.log(nameAt(position)), "utf8");
  // The last line may be incomplete.
  const lines = text.split("\n").slice(0, -1);
  return lines.filter((line) => line.startsWith("{")).map((line) => JSON.parse(line));
}

async function namesAt(position: number, route: string): Promise<readonly string[]> {
  const rows = await getJson<readonly { readonly name: string }[]>(`${urlAt(position)}${route}`);
  return rows.map(({ name }) => name).sort();
}

test("members report the same names that the commands use for them", async () => {
  for (const position of cluster.positions()) {
    const own = { name: nameAt(position), tokenId: `${position + 1}` };
    await expect.poll(async () => (await statusAt(position)).node, patience).toMatchObject(own);
  }
  await expect.poll(() => namesAt(0, "/members"), patience).toEqual(["node1", "node2", "node3"]);
  expect(await namesAt(0, "/peers")).toEqual(["node2", "node3"]);
});

test("the survivors of a killed leader log their suspicion, their vote and the new leader", async () => {
  let killed = -1;
  await expect
    .poll(async () => {
      const { leader } = await statusAt(0);
      killed = cluster.positions().find((position) => nameAt(position) === leader?.name) ?? -1;
      return killed;
    }, patience)
    .not.toBe(-1);
  await cluster.kill(killed, "SIGKILL");

  const survivors = cluster.positions().filter((position) => position !== killed);
  const [one, other] = survivors.map(nameAt);
  const voters = `(${one} and ${other}|${other} and ${one})`;
  const elected = new RegExp(
    `^(${one}|${other}) is the new leader: voted in by ${voters}, in transaction 0x[0-9a-f]{64}$`,
  );
  for (const position of survivors) {
    const expectedMessages = [
      new RegExp(`^${nameAt(killed)} has .* for \\d+\\.\\d s: suspecting the leader$`),
      new RegExp(`^voted no confidence in ${nameAt(killed)}, with (${one}|${other}) as successor$`),
      elected,
    ].map((pattern) => expect.stringMatching(pattern));
    await expect
      .poll(() => messagesAt(position), patience)
      .toEqual(expect.arrayContaining(expectedMessages));
    const log = await logAt(position);
    const own = log.filter(({ node }) => node === nameAt(position));
    expect(own.map(({ msg }) => msg)).toEqual(expect.arrayContaining(expectedMessages));
    const dialFailure = { msg: "dialling a peer failed", memberName: nameAt(killed) };
    expect(log).toContainEqual(expect.objectContaining(dialFailure));
    expect(JSON.stringify(log)).not.toContain("StaleMandate");

    const [{ transaction = "", leaderName } = {}] = (await reportAt(position)).mandates;
    expect([one, other]).toContain(leaderName);
    expect(await rpc(cluster.rpcUrl, "eth_getTransactionReceipt", [transaction])).toMatchObject({
      status: "0x1",
      to: cluster.deployment.contract.toLowerCase(),
    });
  }

  const history = (await reportAt(survivors[0] ?? 0)).mandates.map(
    ({ transaction }) => transaction,
  );
  await cluster.restart(killed);
  await expect.poll(async () => (await reportAt(killed)).mandates, patience).not.toEqual([]);
  const repeated = (await messagesAt(killed)).filter((message) =>
    history.some((transaction) => message.includes(transaction)),
  );
  expect(repeated).toEqual([]);
});

test("members log which members leave and join, and a new member does not reuse a name", async () => {
  await cluster.leave(2);
  const newcomer = await cluster.join();
  const expectedMessages = [
    "node3 left the cluster, which now has 2 members",
    "node4 joined the cluster, which now has 3 members",
  ];
  for (const position of [0, 1]) {
    await expect
      .poll(() => messagesAt(position), patience)
      .toEqual(expect.arrayContaining(expectedMessages));
  }
  await expect
    .poll(() => namesAt(newcomer, "/members"), patience)
    .toEqual(["node1", "node2", "node4"]);
});
