/** Elections of real nodes: none without a cause, one for an unreachable endpoint, and what clients see of them. */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, expect, test } from "vitest";
import { findBasePort, getPccsPort } from "../../scripts/clusterAccess/ports.ts";
import { type Counter, getJson, increment, type Status } from "../support/clients.ts";
import { leaderPosition, useCluster } from "../support/cluster.ts";

const basePort = await findBasePort(3);
const positions = [0, 1, 2];
const patience = { timeout: 90_000 };

/** The PCCS responds only well after the members would vote on the chain against an absent leader. */
let pccsDelay: Promise<void> | undefined;
const pccs = await startProxy(getPccsPort(basePort), () => {
  pccsDelay ??= sleep(7_000);
  return pccsDelay;
});
const blocked = new Set<number>();
const endpoints = await Promise.all(
  positions.map((position) =>
    startProxy(basePort + position, async () => {
      if (blocked.has(position)) await new Promise(() => undefined);
    }),
  ),
);

const cluster = useCluster({
  basePort,
  // An election on a slow machine must fit into one call.
  nodeEnvironment: { PCCS_URL: pccs, CALL_MS_MAX: "60000" },
  adaptNode: (number, command) => ({
    ...command,
    env: { ...command.env, ENDPOINT: endpoints[number - 1] ?? "" },
  }),
});
const url = (position: number): string => cluster.nodes[position]?.url ?? "";
const status = (position: number) => getJson<Status>(`${url(position)}/status`);

test("a cluster with a slow PCCS serves in its first term, without a vote on the chain", async () => {
  for (const position of positions) {
    expect((await increment(url(position))).term).toBe(1);
    const sent = await getJson<{ call: string }[]>(`${url(position)}/transactions`);
    expect(sent.map(({ call }) => call)).toEqual(["register"]);
  }
});

test("a leader whose client endpoint is blocked is replaced by a member that can be reached", async () => {
  const leader = await leaderPosition(cluster);
  const reachable = (leader + 1) % positions.length;
  blocked.add(leader);
  const leaderEndpoint = async () => (await status(reachable)).leader?.endpoint;
  const others = endpoints.filter((_, position) => position !== leader);
  await expect.poll(leaderEndpoint, patience).toBeOneOf(others);
  blocked.clear();
});

test("clients of the survivors get no error while the leader is killed", async () => {
  await cluster.waitUntilServing(patience.timeout);
  const leader = await leaderPosition(cluster);
  const survivors = positions.filter((position) => position !== leader).map(url);
  const before = await increment(url(leader));

  /** Increments and reads, without any retry, until a later leader has responded. @returns its increments */
  async function callUntilNextTerm(at: string): Promise<number> {
    for (let count = 1; ; count += 1) {
      const { term } = await increment(at, { key: randomUUID() });
      await getJson(`${at}/counter`);
      if (term > before.term) return count;
    }
  }
  const clients = survivors.flatMap((at) => [at, at, at, at]).map(callUntilNextTerm);
  const [counts] = await Promise.all([Promise.all(clients), cluster.kill(leader, "SIGKILL")]);
  const { value } = await getJson<Counter>(`${survivors[0]}/counter`);
  expect(value).toBe(counts.reduce((sum, count) => sum + count, before.value));
});

/** Passes each connection on to a port once `admit` resolves. @returns the proxy's URL */
async function startProxy(port: number, admit: () => Promise<void>): Promise<string> {
  const sockets = new Set<Socket>();
  const server = createServer(async (client) => {
    sockets.add(client.on("error", () => client.destroy()));
    await admit();
    const target = connect(port, "127.0.0.1").on("error", () => client.destroy());
    client.on("close", () => target.destroy());
    client.pipe(target).pipe(client);
  }).listen(0, "127.0.0.1");
  afterAll(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
