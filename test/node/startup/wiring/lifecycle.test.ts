/** What a node does while it starts and stops. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { expect, test } from "vitest";
import { exitInvariant } from "../../../../node/src/runtime/perform.ts";
import { type Adapters, realAdapters } from "../../../../node/src/startup/adapters.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { listenLocally } from "../../../support/servers.ts";
import { createTestBed, until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();

test("a node without a guest agent reports what it waits for", async () => {
  const DSTACK_SIMULATOR_ENDPOINT = join(temporaryFolder(), "absent.sock");
  const node = await createTestBed(simulator).start({ DSTACK_SIMULATOR_ENDPOINT });
  expect(await node.status()).toMatchObject({
    node: { wallet: null },
    role: "unregistered",
    waitingFor: expect.stringMatching(/^the guest agent/),
  });
  for (const route of ["GET /health", "GET /attestation", "POST /increment"])
    expect([route, (await node.request(route)).status]).toEqual([route, 503]);
  expect((await node.request("GET /metrics")).status).toBe(200);
});

test("a node without the chain reports its wallet, and joins once the chain is back", async () => {
  const { chain, start } = createTestBed(simulator);
  chain.isDown = true;
  const node = await start();
  await until(async () => expect((await node.status()).waitingFor).toMatch(/^the chain: /));
  expect(await node.status()).toMatchObject({
    node: { wallet: expect.any(String), endpoint: node.config.endpoint },
    chain: { id: null },
  });
  expect((await node.request("GET /@cluster/app-compose")).status).toBe(200);
  expect((await node.request("GET /health")).status).toBe(503);
  chain.isDown = false;
  await node.waitUntilHealthy();
  expect(await node.status()).not.toHaveProperty("waitingFor");
});

test("a node that keeps exiting pauses before it calls the chain", async () => {
  const node = await createTestBed(simulator).start({}, { exitCount: 20 });
  await until(async () => expect((await node.status()).waitingFor).toContain("exited 20 times"));
  expect(await node.status()).toMatchObject({ chain: { id: null } });
});

test("HEALTH_FILE: the gateway is told to send clients only while the node serves", async () => {
  const HEALTH_FILE = join(temporaryFolder(), "health");
  const readHealth = () => readFileSync(HEALTH_FILE, "utf8").split("\n")[0];
  const node = await createTestBed(simulator).start({ HEALTH_FILE });
  await until(() => expect(readHealth()).toBe("healthy"));
  await node.stop();
  expect(readHealth()).toBe("unhealthy");
});

test("a node halts if its port for peers is in use", async () => {
  const PEER_PORT = `${await listenLocally(createServer())}`;
  const { halts } = await createTestBed(simulator).start({ PEER_PORT });
  await until(() => expect(halts).toMatchObject([{ why: expect.stringContaining(PEER_PORT) }]));
});

test("a node halts after an internal error of its member", async () => {
  const openJournal: Adapters["openJournal"] = async (options) =>
    Object.assign(await realAdapters.openJournal(options), {
      write: () => Promise.reject(new Error("a bug")),
    });
  const { halts } = await createTestBed(simulator).start({}, { adapters: { openJournal } });
  await until(() => expect(halts[0]).toMatchObject({ exitCode: exitInvariant }));
});

test("a node that is stopped while its member starts stops that member too", async () => {
  const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const openPeers: Adapters["openPeers"] = async (options) => {
    reached.resolve();
    await released.promise;
    return await realAdapters.openPeers(options);
  };
  const node = await createTestBed(simulator).start({}, { adapters: { openPeers } });
  await reached.promise;
  const stopping = node.stop();
  released.resolve();
  await stopping;
  const server = createServer().listen(node.config.peerPort, "127.0.0.1");
  await expect(once(server, "listening")).resolves.toEqual([]);
  server.close();
});
