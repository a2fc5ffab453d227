import { createServer } from "node:http";
import { expect, test } from "vitest";
import { startDeploymentClient } from "../../../../scripts/lab/chaos/clients/deploymentClient.ts";
import type { NodeUnderTest, Workloads } from "../../../../scripts/lab/clusterUnderTest.ts";
import { listenLocally } from "../../../support/servers.ts";

test("a removal whose response was lost counts as done once no container is left", async () => {
  const containers = ["a", "b"];
  const server = createServer((request, response) => {
    request.resume();
    if (request.method !== "DELETE") {
      response.setHeader("content-type", "application/json");
      response.end(JSON.stringify({ healthy: 2, urls: [], replicas: [{}, {}] }));
      return;
    }
    if (containers.length === 0) response.writeHead(404).end("{}");
    else request.socket.destroy();
    containers.length = 0;
  });
  const port = await listenLocally(server);
  const workloads: Partial<Workloads> = {
    name: "hello",
    image: "hello",
    listRunningContainers: () => Promise.resolve([...containers] as never),
    listAllContainers: () => Promise.resolve([...containers] as never),
  };
  const shutdown = new AbortController();
  const client = startDeploymentClient({
    nodes: [{ url: `http://127.0.0.1:${port}` } as NodeUnderTest],
    workloads: workloads as Workloads,
    nowNs: () => 0,
    signal: shutdown.signal,
  });
  expect(await client.becomesHealthy(60_000)).toBe(true);
  shutdown.abort();
  expect(await client.settled()).toMatchObject({
    running: 2,
    leftoverContainers: [],
    unacceptedRequests: [],
  });
});
