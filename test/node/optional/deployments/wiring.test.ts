/** The resources that a node lets deployments use. */

import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { temporaryFolder } from "../../../support/folders.ts";
import {
  createTestBed,
  until,
  useSimulator,
  type Variables,
} from "../../startup/wiring/testBed.ts";
import { deploymentVariables, listTestedVariables } from "../../startup/wiring/testedVariables.ts";

const simulator = await useSimulator();

/** @returns the socket of a container engine that has four processors, 4 GiB, and nothing else */
async function serveEngine(): Promise<string> {
  const socket = join(temporaryFolder(), "engine");
  const server = createServer(({ url = "" }, response) => {
    if (url.includes("/info")) response.end(JSON.stringify({ NCPU: 4, MemTotal: 2 ** 32 }));
    else if (/containers\/\w+\/json/.test(url)) response.writeHead(404).end("{}");
    else response.end("[]");
  });
  await once(server.listen(socket), "listening");
  onTestFinished(() => void server.close());
  return socket;
}

test("DOCKER_SOCKET, CAPACITY, CAPACITY_MEMORY_MB: a member offers that much of that engine, and can hide it", async () => {
  const DOCKER_SOCKET = await serveEngine();
  async function expectMachine(variables: Variables, machine: object): Promise<void> {
    const { serve, setClockSpeed } = createTestBed(simulator);
    const node = await serve({ SERVICES_ON: "deployments", DOCKER_SOCKET, ...variables });
    setClockSpeed(10);
    await until(async () =>
      expect((await node.request("GET /api/v1/machines")).body).toMatchObject([machine]),
    );
  }
  await expectMachine({ CAPACITY_MEMORY_MB: "100" }, { capacity: { cpu: 4, memoryMb: 100 } });
  await expectMachine({ CAPACITY: "sealed" }, { capacity: null, sealed: true });
});

test("FRONT_PORTS: a deployment gets no other port", async () => {
  const variables = { SERVICES_ON: "deployments", FRONT_PORTS: "22000-22001" };
  const node = await createTestBed(simulator).serve(variables);
  const { body } = await node.request("POST /api/v1/deployments", {
    name: "web",
    image: "registry.invalid/web:1",
    replicas: 0,
    ports: [{ port: 80 }],
    front: [{ port: 80, at: 22_002 }],
  });
  expect(body).toMatchObject({ code: "front.outside" });
});

test("each variable of deployments is tested in a running node", () => {
  expect(listTestedVariables(import.meta.dirname)).toEqual(
    expect.arrayContaining([...deploymentVariables]),
  );
});
