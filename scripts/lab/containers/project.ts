/** A compose project: its commands, its containers and networks. */
import { DockerError, type DockerOptions, docker } from "../../clusterAccess/docker/docker.ts";

export type ProjectOptions = {
  /** As in `docker compose --project-name`. */
  readonly name: string;
  /** Compose files, in order; if absent, compose finds them itself in `cwd`. */
  readonly files?: readonly string[];
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
};

export type Project = {
  readonly name: string;
  /**
   * Runs `docker compose` on the project.
   *
   * @returns its standard output
   * @throws DockerError
   */
  compose(args: readonly string[], signal?: AbortSignal): Promise<string>;
  /** The first container of each service, in any state. */
  containers(): Promise<ReadonlyMap<string, string>>;
  /** @throws DockerError naming the existing services */
  findContainer(service: string): Promise<string>;
  /** Docker's name of one of the project's networks. */
  networkName(key: string): string;
};

const projectLabel = "com.docker.compose.project";
const serviceLabel = "com.docker.compose.service";

export function openProject({ name, files = [], cwd, env = {} }: ProjectOptions): Project {
  const base = ["compose", "--project-name", name, ...files.flatMap((file) => ["--file", file])];
  const settings: DockerOptions = { env, ...(cwd === undefined ? {} : { cwd }) };

  async function containers(): Promise<ReadonlyMap<string, string>> {
    const format = `{{.Label "${serviceLabel}"}} {{.Names}}`;
    const filter = `label=${projectLabel}=${name}`;
    return parseContainers(await docker(["ps", "--all", "--filter", filter, "--format", format]));
  }

  return {
    name,
    compose: (args, signal) =>
      docker([...base, ...args], signal === undefined ? settings : { ...settings, signal }),
    containers,
    async findContainer(service) {
      const containersByService = await containers();
      const container = containersByService.get(service);
      if (container !== undefined) return container;
      const known =
        containersByService.size === 0
          ? "no container at all"
          : [...containersByService.keys()].sort().join(", ");
      throw new DockerError(
        `the project ${name} has no container for the service ${service}; it has ${known}`,
      );
    },
    networkName: (key) => `${name}_${key}`,
  };
}

/** @param text one line per container, with its service and its name */
export function parseContainers(text: string): ReadonlyMap<string, string> {
  const containersByService = new Map<string, string>();
  for (const line of text.split("\n")) {
    const [service, container] = line.trim().split(" ");
    if (service === undefined || container === undefined) continue;
    const first = containersByService.get(service);
    // Keep the service's first container. `compose up --scale` numbers containers from 1.
    if (first === undefined || container < first) containersByService.set(service, container);
  }
  return containersByService;
}
