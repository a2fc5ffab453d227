/** A compose project for tests. Its name, image and ports do not collide with others. */
import { execFile } from "node:child_process";
import { delimiter } from "node:path";
import { promisify } from "node:util";
import { buildReservationMs, findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { printProjectLogs, printProjectLogsOnFailure } from "./failureLogs.ts";

const execute = promisify(execFile);
const outputBytesMax = 32 * 1024 * 1024;

export type Project = {
  readonly name: string;
  /** The image of its nodes. */
  readonly image: string;
  /** The URLs of node1, node2 and node3. */
  readonly urls: readonly string[];
  /** The published ports of compose/postgres.yaml. */
  readonly databasePorts: readonly number[];
  /** The variables that select this project. */
  readonly variables: NodeJS.ProcessEnv;
  /** Runs `docker compose` from the project's root, like a person. Resolves with its standard output. */
  compose(...args: readonly string[]): Promise<string>;
  /** Like `compose`, with these variables added to its environment. */
  composeWith(variables: NodeJS.ProcessEnv, ...args: readonly string[]): Promise<string>;
  containerOf(service: string): Promise<string>;
  remove(): Promise<void>;
};

/** @param files additional compose files */
export async function openProject(...files: readonly string[]): Promise<Project> {
  const id = Math.random().toString(36).slice(2, 8);
  const image = `dstack-cluster:test-${id}`;
  const basePort = await findBasePort(6, buildReservationMs);
  const ports = [basePort, basePort + 1, basePort + 2] as const;
  const databasePorts = ports.map((port) => port + 3);
  const name = `dstack-cluster-${id}`;
  const projectVariables = {
    COMPOSE_PROJECT_NAME: name,
    COMPOSE_FILE: ["compose.yaml", ...files].join(delimiter),
    CLUSTER_IMAGE: image,
    NODE1_PORT: String(ports[0]),
    NODE2_PORT: String(ports[1]),
    NODE3_PORT: String(ports[2]),
    DATABASE1_PORT: String(databasePorts[0]),
    DATABASE2_PORT: String(databasePorts[1]),
    DATABASE3_PORT: String(databasePorts[2]),
  };
  const env = { ...process.env, ...projectVariables };
  printProjectLogsOnFailure(name);

  async function composeWith(variables: NodeJS.ProcessEnv, ...args: readonly string[]) {
    try {
      return await docker(["compose", ...args], { ...env, ...variables });
    } catch (error) {
      // Most projects start before their first test.
      if (args.includes("up")) await printProjectLogs(name);
      throw error;
    }
  }

  const compose = (...args: readonly string[]) => composeWith({}, ...args);
  return {
    name,
    image,
    urls: ports.map((port) => `http://127.0.0.1:${port}`),
    databasePorts,
    variables: projectVariables,
    compose,
    composeWith,
    containerOf: async (service) => (await compose("ps", "--all", "--quiet", service)).trim(),
    async remove() {
      await compose("down", "--volumes", "--timeout", "0");
      const images = ["", "-core", "-testbed", "-connect", "-postgres"].map(
        (ending) => `${image}${ending}`,
      );
      await docker(["image", "rm", "--force", ...images], env);
    },
  };
}

/** Resolves with the standard output; rejects with the standard error. */
export async function docker(
  args: readonly string[],
  env: NodeJS.ProcessEnv = process.env,
): Promise<string> {
  const { stdout } = await execute("docker", args, { env, maxBuffer: outputBytesMax });
  return stdout;
}
