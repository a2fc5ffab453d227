import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { deployments } from "../../../../../node/src/optional/deployments/index.ts";
import {
  replicaKeyLabel,
  type WorkloadHost,
} from "../../../../../node/src/optional/deployments/member/containers.ts";
import {
  createImageResolver,
  runWorkloads,
} from "../../../../../node/src/optional/deployments/member/daemon.ts";
import { deploymentSpec } from "../../../../../node/src/optional/deployments/spec.ts";
import { inMemory } from "../../../../../node/src/testing/inMemory.ts";
import { temporaryFolder } from "../../../../support/folders.ts";

const digest = `sha256:${"4f".repeat(32)}`;
const workloadHost = {
  engine: { json: async () => ({ Descriptor: { digest } }) },
} as unknown as WorkloadHost;

const createDeployments = (generation: number) => {
  const spec = deploymentSpec.parse({ image: "web:1" });
  const times = { createdMs: 0, changedMs: 0, wasHealthy: false };
  return new Map([["web", { name: "web", spec, image: null, generation, by: null, ...times }]]);
};

test("a tag is resolved immediately for a deployment that was removed and recreated", async () => {
  const { at, cluster } = inMemory([deployments]);
  const images = createImageResolver(at(deployments, cluster.members[0] ?? "", async () => null));
  for (const generation of [1, 2]) {
    const current = createDeployments(generation);
    images.update(workloadHost, current);
    await expect
      .poll(() => images.unreported({ deployments: current, waiting: new Map() }))
      .toEqual({ web: { generation, image: `web@${digest}`, reason: null } });
  }
});

test.each([
  ["a node that stops keeps its containers", false, []],
  ["an abandoned member removes its containers", true, ["/containers/old"]],
])("%s", async (_, isAbandoned, expected) => {
  const folder = temporaryFolder();
  const socket = join(folder, "engine.sock");
  const responses: Readonly<Record<string, object>> = {
    "/info": { NCPU: 1, MemTotal: 2 ** 30 },
    "/version": {},
    "/networks": [],
    "/containers/json": [{ Id: "old", Labels: { [replicaKeyLabel]: "web/1" } }],
  };
  const removed: string[] = [];
  const engine = createServer(({ method, url = "" }, response) => {
    const [path = ""] = url.split("?");
    if (method === "DELETE") removed.push(path);
    response.writeHead(path in responses ? 200 : 404).end(JSON.stringify(responses[path] ?? {}));
  });
  await once(engine.listen(socket), "listening");
  onTestFinished(() => void engine.close());
  const { at, cluster } = inMemory([deployments]);
  const context = {
    ...at(deployments, cluster.members[0] ?? "", async () => null),
    folder,
    signal: AbortSignal.abort(),
    isAbandoned: () => isAbandoned,
  };
  const machine = { socket, isSealed: false, memoryMb: null };
  const report = { report: "unused", schema: z.never() };
  await expect(runWorkloads(context, machine, report)).rejects.toThrow("aborted");
  expect(removed).toEqual(expected);
});
