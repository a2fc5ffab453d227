/** Custom services on a real cluster: new versions of them, and leaders that fail at the worst moment. */

import { randomUUID } from "node:crypto";
import { resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { Command } from "../../scripts/lib/child.ts";
import { getJson, type Status } from "../support/clients.ts";
import { useCluster } from "../support/cluster.ts";
import { patienceMs } from "../support/patience.ts";
import { readWholeNumber } from "../support/seed.ts";

const patience = { timeout: 60_000 };
const file = (name: string) => resolve("test/support/services", `${name}.ts`);
/** The service file that each node loads at its start, by the node's number. */
const loaded = new Map<number, string>();

const cluster = useCluster({
  adaptNode(number: number, command: Command): Command {
    const notes = loaded.get(number) ?? file("notes");
    const SERVICES = [file("payer"), file("endless"), notes].join();
    return { ...command, env: { ...command.env, SERVICES } };
  },
});

/** Like a careful client: if a call may not have happened, it is repeated with the same key at the next member. */
async function send(method: string, path: string, body?: unknown): Promise<Response> {
  const headers = { "content-type": "application/json", "idempotency-key": randomUUID() };
  const request = {
    method,
    headers,
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  };
  for (let tries = 0; ; tries += 1) {
    const { url } = cluster.nodes[tries % 3] ?? { url: "" };
    const response = await fetch(url + path, request).catch(() => null);
    if (response !== null && response.status < 500) return response;
    if (tries === 600) throw new Error(`${method} ${path}: ${await response?.text()}`);
    await delay(50);
  }
}

/** Each kill takes as long as a new leader and a restart. */
const kills = readWholeNumber("KILLS", 4);

test(
  "each transaction is sent exactly once, even if leaders die before recording it",
  async () => {
    const rpc = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
    const paid = async () =>
      (await (await send("GET", "/paid")).json()) as { wallet?: string; paid: number };
    await send("POST", "/tell");
    await expect.poll(async () => (await paid()).wallet, patience).toMatch(/^0x/);
    const { wallet } = await paid();
    await rpc.call("anvil_setBalance", [wallet, "0xde0b6b3a7640000"]);
    const to = `0x${"ab".repeat(20)}`;
    for (let nth = 1; nth <= kills; nth += 1) {
      expect((await send("POST", "/pay", { to, value: "7" })).status).toBe(200);
      await expect.poll(async () => (await paid()).paid, patience).toBe(nth);
      for (const position of cluster.positions()) {
        const status = await getJson<Status>(`${cluster.nodes[position]?.url}/status`).catch(
          () => null,
        );
        if (status === null) await cluster.restart(position);
      }
      await cluster.waitUntilServing(60_000);
    }
    expect(BigInt(String(await rpc.call("eth_getBalance", [to, "latest"])))).toBe(
      7n * BigInt(kills),
    );
    const sent = await rpc.call("eth_getTransactionCount", [wallet, "latest"]);
    expect(Number(sent)).toBe(kills);
  },
  60_000 * (kills + 1),
);

test("no request is refused during a rolling update of a service", async () => {
  const refused: string[] = [];
  let [written, isDone] = [0, false];
  /** The clients run at full speed whenever a member stops, and leave the processor to one that starts. */
  let isStarting = false;
  async function client(name: string): Promise<void> {
    for (let at = 0; !isDone; at += 1) {
      const put = await send("PUT", `/notes/${name}-${at % 50}`, { text: `${at} words` });
      const got = await send("GET", `/notes/${name}-${at % 50}`);
      const text = got.ok ? ((await got.json()) as { text: string }).text : "";
      if (put.status !== 204 || text !== `${at} words`) refused.push(`${put.status} ${text} ${at}`);
      written += 1;
      if (isStarting) await delay(100);
    }
  }
  const clients = ["a", "b", "c"].map(client);
  for (const position of cluster.positions()) {
    loaded.set(position + 1, file("notesLater"));
    await cluster.kill(position, "SIGTERM");
    isStarting = true;
    await cluster.restart(position);
    await cluster.waitUntilServing(60_000);
    isStarting = false;
    await expect.poll(() => written).toBeGreaterThan(written + 30);
  }
  isDone = true;
  await Promise.all(clients);
  expect(refused).toEqual([]);
  expect(written).toBeGreaterThan(50);
  await send("PUT", "/notes/last", { text: "three more words" });
  expect(await (await send("GET", "/notes/last")).json()).toMatchObject({ words: 3 });
});

// Must be the last test, because its duties are retried for ever.
test("a handler that never returns gives its caller a 500, and the nodes keep serving", async () => {
  const statuses = () =>
    Promise.all(cluster.nodes.map(({ url }) => getJson<Status>(`${url}/status`)));
  const boots = async () => (await statuses()).map(({ node }) => node.bootKey);
  const before = await boots();
  const body = JSON.stringify(`${"a".repeat(60)}b`);
  for (const { url } of cluster.nodes) {
    for (const [path, init] of [
      ["/endless", { method: "POST" }],
      ["/endless/bodies", { method: "POST", body }],
      ["/endless?consistency=local", {}],
    ] as const) {
      const written = send("PUT", "/notes/beside", { text: path });
      // On a busy machine, the others may have taken the node for dead meanwhile. Then ask again.
      const callRoute = async () => (await fetch(url + path, init)).json();
      await expect.poll(callRoute, patience).toMatchObject({
        code: "command.failed",
        detail: expect.stringContaining("it was terminated after"),
      });
      expect((await written).status).toBe(204);
    }
  }
  expect((await send("POST", "/endless/duties")).status).toBe(200);
  for (let at = 0; at < 20; at += 1) await send("PUT", "/notes/after", { text: `${at}` });
  expect(await boots()).toEqual(before);
});
