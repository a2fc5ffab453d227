/** The containers of a cluster under test: builds, starts, logs and removes them. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type DockerOutput, docker } from "../../clusterAccess/docker/docker.ts";
import { StartError } from "../../lib/failure.ts";
import { projectRoot } from "../../lib/projectRoot.ts";
import { pollUntil } from "../../lib/wait.ts";
import { isReady, whyNotServing } from "../../local/node.ts";
import { readLogs } from "./containers.ts";
import type { ContainerLayout } from "./layout.ts";
import { baseSchema, buildComposeModel } from "./model.ts";
import { openProject, type Project } from "./project.ts";

export type ContainersOptions = {
  readonly layout: ContainerLayout;
  readonly project: string;
  readonly image: string;
  readonly nodeEnvironment: Readonly<Record<string, string>>;
  /** `null`: nodes connect to the chain itself. */
  readonly nodeRpcUrl: ((number: number) => string) | null;
};

const baseFile = join(projectRoot, "compose", "cluster.yaml");
const upWithinSeconds = 180;

/**
 * Builds the image from the current sources.
 *
 * @throws DockerError with the builder's message
 */
export async function buildImage(image: string, signal: AbortSignal): Promise<void> {
  await baseProject(image).compose(["build"], signal);
}

/** Removes the node image, and the test bed image that simulates dstack. Their layers stay in the builder's cache. */
export async function removeImage(image: string): Promise<void> {
  await docker(["image", "rm", "--force", image, `${image}-testbed`]);
}

/** Writes the compose file of a project that does not run yet. */
export async function writeComposeFile(options: ContainersOptions): Promise<Project> {
  const { layout, project, image } = options;
  const base = await baseProject(image).compose(["config", "--format", "json"]);
  const user = `${process.getuid?.() ?? 0}:${process.getgid?.() ?? 0}`;
  const model = buildComposeModel(baseSchema.parse(JSON.parse(base)), { ...options, user });
  writeFileSync(layout.composeFile, `${JSON.stringify(model, null, 2)}\n`);
  return openProject({ name: project, files: [layout.composeFile] });
}

function baseProject(image: string): Project {
  return openProject({ name: "base", files: [baseFile], env: { CLUSTER_IMAGE: image } });
}

/**
 * Resolves once every node serves.
 *
 * @throws DockerError with compose's message, StartError with the nodes' reasons
 */
export async function composeUp(project: Project, { nodes }: ContainerLayout, signal: AbortSignal) {
  const timeoutArgs = ["--wait-timeout", String(upWithinSeconds)];
  await project.compose(
    ["--progress", "quiet", "up", "--detach", "--wait", ...timeoutArgs],
    signal,
  );
  for (const { name, url } of nodes) {
    const serving = () => signal.aborted || isReady(url);
    if (await pollUntil(serving, upWithinSeconds * 1_000)) continue;
    throw new StartError(`${name} does not serve: ${await whyNotServing(url)}`);
  }
  signal.throwIfAborted();
}

/** Removes the containers in any state, and their networks. */
export async function composeDown(project: Project): Promise<void> {
  await project.compose(["down", "--volumes", "--remove-orphans", "--timeout", "0"]);
}

/** Writes the log of each container into a file of its own. */
export async function saveLogs(project: Project, layout: ContainerLayout): Promise<void> {
  for (const [service, container] of await project.containers()) {
    saveLog(layout, service, await readLogs(container));
  }
}

export function saveLog(
  { logs }: ContainerLayout,
  name: string,
  { stdout, stderr }: DockerOutput,
): void {
  writeFileSync(join(logs, `${name}.log`), `${stdout}${stderr}`);
}
