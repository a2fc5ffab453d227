/** A node process with a guest agent but without a chain: how it uses what it learns about itself. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { compileCacheEnvironment } from "../../../scripts/lib/compileCache.ts";
import { getJson, type Status } from "../../support/clients.ts";
import { freePort, startProcess } from "../../support/processes.ts";
import { startSimulator } from "../../support/simulator.ts";

let folder: string;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "node-"));
});
afterAll(async () => rm(folder, { recursive: true, force: true }));

type NodeStatus = Status & {
  readonly node: { readonly instanceId: string; readonly endpoint: string };
  readonly waitingFor: string;
};

/** The node's status, once its guest agent has told it who it is. */
async function startAndFetchStatus(
  appCompose: object,
  environment: Readonly<Record<string, string>> = {},
): Promise<NodeStatus> {
  const file = join(folder, "app-compose.json");
  await writeFile(file, JSON.stringify({ name: "a", ...appCompose }));
  const simulator = await startSimulator({ instances: 1, args: ["--app-compose", file] });
  onTestFinished(() => simulator.stop());
  const [http, chain] = [await freePort(), await freePort()];
  const node = await startProcess({
    command: process.execPath,
    args: ["node/src/main.ts"],
    ready: /"the guest agent reported this node's identity"/,
    env: {
      ...compileCacheEnvironment,
      RPC_URLS: `http://127.0.0.1:${chain}`,
      CONTRACT_ADDRESS: `0x${"5f".repeat(20)}`,
      DSTACK_SIMULATOR_ENDPOINT: simulator.sockets[0],
      ATTESTATION_ROOT: simulator.attestationRoot,
      ENDPOINT: `http://127.0.0.1:${http}`,
      HTTP_HOST: "127.0.0.1",
      HTTP_PORT: `${http}`,
      PEER_ENDPOINT: "127.0.0.1:1",
      DATA_DIR: join(folder, `${http}`),
      ...environment,
    },
  });
  onTestFinished(() => node.stop());
  const status = () => getJson<NodeStatus>(`http://127.0.0.1:${http}/status`);
  const waitingFor = async () => (await status()).waitingFor;
  await expect.poll(waitingFor).not.toMatch(/^the (?:guest agent|chain)$/);
  return await status();
}

test("a node refuses to join, and reports why, if its measured configuration lets the host choose RPC endpoints", async () => {
  const allowed_envs = ["ENDPOINT", "RPC_URLS", "RPC_QUORUM"];
  expect((await startAndFetchStatus({ allowed_envs })).waitingFor).toBe(
    "nothing: its app-compose.json lets the host set RPC_URLS, RPC_QUORUM (allowed_envs); " +
      "deploy one that `npx dstack-cluster app-compose` writes",
  );
});

test("a node goes on to connect to the chain if its host can set only host-specific variables, or none", async () => {
  const allowed_envs = ["ENDPOINT", "LOG_LEVEL"];
  expect((await startAndFetchStatus({ allowed_envs })).waitingFor).toMatch(/^the chain: /);
  expect((await startAndFetchStatus({})).waitingFor).toMatch(/^the chain: /);
});

test("a node fills its own ids into its address templates", async () => {
  const { node } = await startAndFetchStatus(
    {},
    {
      GATEWAY_DOMAIN: "gw.example",
      ENDPOINT: "https://{instanceId}-8080s.{gatewayDomain}",
      PEER_ENDPOINT: "{instanceId}-8181s.{gatewayDomain}:443",
      TLS: "off",
    },
  );
  expect(node.instanceId).toMatch(/^[0-9a-f]{40}$/);
  expect(node.endpoint).toBe(`https://${node.instanceId}-8080s.gw.example`);
});
