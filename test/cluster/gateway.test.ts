/** Members that can be reached only through a gateway, which sends PROXY headers and has one address for all. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { findBasePort, getNodePorts, host } from "../../scripts/clusterAccess/ports.ts";
import { get } from "../../scripts/clusterAccess/request.ts";
import { createTransport } from "../../scripts/clusterAccess/transport.ts";
import { gatewayServers } from "../../simulator/src/gateway.ts";
import { gatewayLimits } from "../../simulator/src/gatewayRelay.ts";
import { close } from "../../simulator/src/listen.ts";
import { type Document, run } from "../scripts/verify/run.ts";
import { useCluster } from "../support/cluster.ts";
import { sharedFolder } from "../support/folders.ts";
import { patienceMs } from "../support/patience.ts";

// The gateway has the ports of nodes 1 to 3, and the nodes listen on those of nodes 4 to 6.
const basePort = await findBasePort(7);
const appPort = getNodePorts(basePort, 7).http;
const appUrl = `https://${host}:${appPort}`;
const folder = sharedFolder();
const machines = [1, 2, 3].map((number) => ({
  outside: getNodePorts(basePort, number),
  inside: getNodePorts(basePort, number + 3),
  healthFile: join(folder, `node${number}`),
}));
const gateway = gatewayServers({
  ...gatewayLimits,
  healthMs: 100,
  sendsProxyHeader: true,
  routes: machines.flatMap(({ outside, inside }) => [
    { port: outside.http, target: inside.http },
    { port: outside.peer, target: inside.peer },
  ]),
  appRoutes: machines.map(({ inside, healthFile }) => ({
    port: appPort,
    target: inside.http,
    healthFile,
  })),
});
afterAll(() => Promise.all(gateway.map(({ server }) => close(server))));

let isListening = false;
const cluster = useCluster({
  basePort,
  tls: true,
  nodeEnvironment: { CHECKPOINT_MS: "300" },
  adaptNode(number, command) {
    // The cluster has checked by now that its ports are free.
    if (!isListening) for (const { server, port } of gateway) server.listen(port, host);
    isListening = true;
    const { inside, healthFile } = machines[number - 1] ?? expect.unreachable();
    const env = {
      ...command.env,
      HTTP_PORT: String(inside.http),
      PEER_PORT: String(inside.peer),
      PROXY_PROTOCOL_FROM: host,
      HEALTH_FILE: healthFile,
    };
    return { ...command, env };
  },
});

async function verify(url: string): Promise<Document> {
  const chain = ["--rpc", cluster.rpcUrl, "--contract", cluster.deployment.contract];
  const root = ["--data-dir", cluster.layout.dataDir, "--root", "dev"];
  const { output } = await run(url, ...chain, ...root, "--json");
  return JSON.parse(output) as Document;
}

function readHealthFile(position: number): string | undefined {
  return readFileSync(machines[position]?.healthFile ?? "", "utf8").split("\n")[0];
}

/** The position of the member that a new connection to the one address reaches. */
async function findServingPosition(pin: string): Promise<number> {
  const { node } = JSON.parse((await get(`${appUrl}/status`, patienceMs, { pin })).text);
  return cluster.nodes.findIndex(({ url }) => url === node.endpoint);
}

test("a client that pins all members' keys goes on at the one address when members are killed", async () => {
  const { verified, members } = await verify(appUrl);
  expect(verified).toBe(true);
  const pin = members.map((member) => member.pin).join(";");
  await vi.waitFor(() => {
    expect([0, 1, 2].map(readHealthFile)).toEqual(Array(3).fill("healthy"));
  }, patienceMs);
  const first = await findServingPosition(pin);
  await cluster.kill(first, "SIGKILL");
  await vi.waitFor(async () => {
    const response = await createTransport({ pin }).fetch(`${appUrl}/increment`, {
      method: "POST",
      headers: { "idempotency-key": "after-the-kill" },
    });
    expect(await response.json()).toMatchObject({ value: 1 });
  }, patienceMs);

  // The last member has no quorum. It reports that, and can still be reached.
  const second = await findServingPosition(pin);
  const last = 3 - first - second;
  await cluster.kill(second, "SIGKILL");
  await vi.waitFor(() => expect(readHealthFile(last)).toBe("unhealthy"), patienceMs);
  expect((await get(`${cluster.nodes[last]?.url}/health`, patienceMs)).status).toBe(503);
});
