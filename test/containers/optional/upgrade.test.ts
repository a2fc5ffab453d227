/** Follows docs/start/local-cluster.md#upgrade-a-local-cluster for a Compose cluster that runs a deployment. */
import { delimiter, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import manifest from "../../../package.json" with { type: "json" };
import { createCounterClient } from "../../../scripts/lab/soak/load.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { extractLastRelease } from "../../support/lastRelease.ts";
import { expectSteadyWrites } from "../../support/steadyWrites.ts";
import { docker, openProject } from "../project.ts";
import { listContainers, tagLocally, unique } from "./deployments/members.ts";

const patience = { timeout: 180_000, interval: 500 };
const workloadsFile = "compose/workloads.yaml";
/** It builds the images of two releases. */
const testMs = 1_800_000;

test(
  "a Compose cluster of the last release is upgraded node by node, no write fails, and its replicas keep running",
  async () => {
    const root = temporaryFolder();
    extractLastRelease(root);
    const project = await openProject(workloadsFile);
    const name = unique("web");
    onTestFinished(async () => {
      await project.remove();
      for (const id of await listContainers(name)) await docker(["rm", "--force", id]);
      const volumes = await docker(["volume", "ls", "--quiet", "--filter", `name=${name}`]);
      for (const volume of volumes.match(/\S+/g) ?? []) await docker(["volume", "rm", volume]);
    }, testMs);
    const releasedFiles = ["compose.yaml", workloadsFile].map((file) => join(root, file));
    const released = { COMPOSE_FILE: releasedFiles.join(delimiter) };
    await project.composeWith(released, "up", "--build", "--wait");

    const deploymentUrl = `${project.urls[0]}/api/v1/deployments/${name}`;
    const readUrls = async () =>
      ((await (await fetch(deploymentUrl)).json()) as { readonly urls: readonly string[] }).urls;
    await deployServers(`${project.urls[0]}/deploy`, name);
    await expect.poll(readUrls, patience).toHaveLength(3);
    const containers = await listContainers(name);
    const startTimes = await readStartTimes(containers);

    await project.compose("build");
    await expectSteadyWrites(createCounterClient(project.urls), async (waitForWrites) => {
      for (const [position, url] of project.urls.entries()) {
        await project.compose("up", "--no-deps", "--wait", `node${position + 1}`);
        const status = await (await fetch(`${url}/status`)).json();
        expect(status).toMatchObject({ node: { version: manifest.version } });
        await waitForWrites();
      }
    });

    await expect.poll(readUrls, patience).toHaveLength(3);
    for (const url of await readUrls()) expect(await (await fetch(url)).text()).toBe("served");
    expect((await listContainers(name)).toSorted()).toEqual(containers.toSorted());
    expect(await readStartTimes(containers)).toBe(startTimes);

    await fetch(deploymentUrl, { method: "DELETE" });
    await expect.poll(() => listContainers(name), patience).toEqual([]);
  },
  testMs,
);

async function deployServers(url: string, name: string): Promise<void> {
  const program = `require("node:http").createServer((_, response) => response.end("served")).listen(8000)`;
  const body = JSON.stringify({
    name,
    replicas: 3,
    image: await tagLocally("node:24-bookworm-slim"),
    command: ["node", "--eval", program],
    ports: [{ port: 8_000 }],
    resources: { cpu: 0.1 },
    // Without a volume, a replica would move if its node took more than ten seconds to restart.
    volumes: [{ name: "data", path: "/data" }],
  });
  const request = { method: "POST", headers: { "content-type": "application/json" }, body };
  // Members accept deployments once they have reported their engines.
  await expect.poll(async () => (await fetch(url, request)).status, patience).toBe(200);
}

function readStartTimes(containers: readonly string[]): Promise<string> {
  return docker(["inspect", "--format", "{{.State.Running}} {{.State.StartedAt}}", ...containers]);
}
