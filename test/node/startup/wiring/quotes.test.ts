/** A whole node shares its host's slow quotes between callers, and publishes them with the machine's configuration. */
import { randomBytes } from "node:crypto";
import { request } from "node:http";
import { resolve } from "node:path";
import { expect, test } from "vitest";
import { createGuestAgent } from "../../../../node/src/tee/own/agent.ts";
import { proveWorkload } from "../../../../node/src/tee/workload.ts";
import { call, field } from "../../../simulator/support.ts";
import { serveHttp } from "../../../support/servers.ts";
import { createTestBed, linuxTest, type TestNode, until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();
const socketPath = simulator.sockets[0] ?? "";
const SERVICES = resolve("test/support/services/notary.ts");

/** A node whose agent, from now on, makes each quote only once the test releases it. */
async function serveWithHeldQuotes() {
  const held: (() => void)[] = [];
  let isHolding = false;
  const DSTACK_SIMULATOR_ENDPOINT = await serveHttp(async (incoming, response) => {
    const { method, url: path, headers } = incoming;
    if (isHolding && path === "/GetQuote") await new Promise<void>((release) => held.push(release));
    const onward = request({ socketPath, method, path, headers, agent: false }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode ?? 500, answer.headers)),
    );
    incoming.pipe(onward);
  });
  const bed = createTestBed(simulator);
  const node = await bed.serve({ DSTACK_SIMULATOR_ENDPOINT, SERVICES });
  isHolding = true;
  return {
    bed,
    node,
    held,
    async releaseOne() {
      await until(() => expect(held).not.toHaveLength(0));
      held.shift()?.();
    },
    releaseAll() {
      isHolding = false;
      for (const release of held.splice(0)) release();
    },
  };
}

async function askForQuote(node: TestNode, parameter: string, localAddress = "127.0.0.1") {
  const route = `GET /attestation?${parameter}=${randomBytes(32).toString("hex")}`;
  return (await node.request(route, undefined, { localAddress })).status;
}

/** Resolves once the node has refused one of them, so its queue is full. */
async function flood(node: TestNode, address?: string): Promise<readonly Promise<number>[]> {
  const requests = Array.from({ length: 18 }, () => askForQuote(node, "nonce", address));
  expect(await Promise.race(requests)).toBe(503);
  return requests;
}

test("eight callers at one address, as `verify` of 0.6.0, each get a quote of their own", async () => {
  const { node, releaseOne } = await serveWithHeldQuotes();
  const statuses = Promise.all(Array.from({ length: 8 }, () => askForQuote(node, "nonce")));
  await node.request("GET /status");
  for (let left = 8; left > 0; left -= 1) await Promise.race([statuses, releaseOne()]);
  expect(await statuses).toEqual(Array(8).fill(200));
});

linuxTest.each([
  ["nonce", "127.0.0.2"],
  ["sharedNonce", "127.0.0.1"],
])("a caller with a %s is not stuck behind a flood from %s", async (parameter, strangers) => {
  const { node, releaseOne, releaseAll } = await serveWithHeldQuotes();
  const others = await flood(node, strangers);
  const status = askForQuote(node, parameter);
  // The boot's own quote needs no turn.
  expect((await node.request("GET /attestation")).status).toBe(200);
  // Seventeen strangers were first.
  for (let turn = 0; turn < 8; turn += 1) await releaseOne();
  expect(await status).toBe(200);
  releaseAll();
  await Promise.all(others);
});

test("the node's own proof finds only one quote ahead of it, whatever clients and services ask for", async () => {
  const { bed, node, held, releaseAll } = await serveWithHeldQuotes();
  const forService = Array.from({ length: 10 }, () => node.request("GET /notary"));
  const others = [askForQuote(node, "sharedNonce"), ...(await flood(node))];
  await node.request("GET /status");
  expect(held).toHaveLength(1);

  bed.stepClock(300_000);
  const renewing = node.request("GET /attestation");
  await until(() => expect(held).toHaveLength(2));
  releaseAll();
  expect((await renewing).status).toBe(200);
  expect((await Promise.all(forService)).map(({ status }) => status)).toEqual(Array(10).fill(200));
  await Promise.all(others);
});

test.each([
  "/attestation",
  "/attestation?nonce=42",
  "/attestation?sharedNonce=42",
  "/@cluster/logs/attestation",
  "/notary",
])("%s has the agent's vm_config", async (path) => {
  const node = await createTestBed(simulator).serve({ SERVICES, TLS: "attested" });
  const vmConfig = field(await call(socketPath, "/GetQuote"), "vm_config");
  expect((await node.request(`GET ${path}`)).body).toMatchObject({ vmConfig });
});

test("proofs for members have no vm_config, because members refuse unknown fields", async () => {
  const quoted = await createGuestAgent(socketPath).quote(new Uint8Array(64));
  expect(Object.keys(quoted)).toEqual(["quote", "eventLog"]);
  const cluster = { chainId: 1, contract: `0x${"c0".repeat(20)}` };
  const statement = { publicKey: "01", nonce: "00".repeat(32) };
  expect(await proveWorkload(socketPath, cluster, statement)).not.toHaveProperty("vmConfig");
});
