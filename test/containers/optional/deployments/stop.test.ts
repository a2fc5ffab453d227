/** The workloads of a local cluster end and restart with it. Other containers keep running. */

import { expect, onTestFinished, test } from "vitest";
import { createLayout } from "../../../../scripts/clusterAccess/layout.ts";
import { removeWorkloads } from "../../../../scripts/local/workloads.ts";
import {
  launchScript,
  reserveLocation,
  startArgs,
  waitForOutput,
} from "../../../scripts/local/start/command.ts";
import { runCli } from "../../../support/commandLine.ts";
import { docker } from "../../project.ts";
import { engineSocket, listContainers, patience, tagLocally, unique } from "./members.ts";

const env = { DOCKER_SOCKET: engineSocket };
const image = await tagLocally("debian:bookworm-slim");
const sleeper = [image, "--command", "sleep", "--command", "600"];

test("stopping a cluster removes its containers, and touches no other container", async () => {
  const [place, name] = [await reserveLocation(1), unique("sleeper")];
  /** @returns the command's output */
  const run = async (...args: readonly string[]) =>
    (await runCli([...args, "--data-dir", place.dataDir])).stdout;
  const label = `dstack-cluster.replica=${name}/1-0`;
  const started = ["run", "--detach", "--label", label, image, "sleep", "600"];
  const stranger = (await docker(started)).trim();
  onTestFinished(async () => void (await docker(["rm", "--force", stranger])));
  const left = async () => (await listContainers(name)).filter((id) => !stranger.startsWith(id));

  const first = launchScript("start", startArgs(place, "--nodes", "1"), env);
  await waitForOutput(first, "Ctrl-C stops everything.");
  await run("run", ...sleeper, "--name", name);
  expect(await left()).toHaveLength(1);
  first.process.kill("SIGINT");
  expect(await first.exited).toBe(0);
  expect(first.output()).toContain(`stopped ${name}/`);
  expect(await left()).toEqual([]);

  await launchScript("start", startArgs(place, "--detach"), env).exited;
  await expect.poll(left, patience).toHaveLength(1);
  const format = '{{index .Config.Labels "dstack-cluster.node"}}';
  const nodeId = (await docker(["inspect", "--format", format, ...(await left())])).trim();
  expect(await run("stop")).toContain(`, ${name}/`);
  expect(await left()).toEqual([]);
  expect(await listContainers(name)).toHaveLength(1);

  // As if the node had stopped right after removing this network's last container.
  const nodeLabel = `dstack-cluster.node=${nodeId}`;
  await docker(["network", "create", "--internal", "--label", nodeLabel, name]);
  await removeWorkloads(createLayout(place.dataDir));
  expect(await docker(["network", "ls", "--quiet", "--filter", `label=${nodeLabel}`])).toBe("");
});
