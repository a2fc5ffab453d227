/** Reads the configuration of containers, so that similar containers can be created. */
import { z } from "zod";
import { docker } from "./docker.ts";
import { type ContainerState, parseContainerStates } from "./inspect.ts";

export type ContainerDescription = ContainerState & {
  readonly image: string;
  readonly user: string;
  readonly command: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
  readonly environment: ReadonlyMap<string, string>;
  /** The container's volumes, keyed by mount point. */
  readonly volumes: ReadonlyMap<string, Volume>;
  /**
   * The container whose network namespace this container shares, if it has none of its own. `addresses` then lists that
   * container's addresses.
   */
  readonly networkOwner?: string;
};

/** @property name the name of a volume, or the path of a folder or file on the host */
export type Volume = { readonly name: string; readonly writable: boolean };

const descriptionsSchema = z.array(
  z.object({
    Id: z.string(),
    HostConfig: z.object({ NetworkMode: z.string() }),
    Config: z.object({
      Image: z.string(),
      User: z.string(),
      Cmd: z.array(z.string()).nullable(),
      Labels: z.record(z.string(), z.string()),
      Env: z.array(z.string()).nullable(),
    }),
    Mounts: z.array(
      z.object({
        Type: z.string(),
        Name: z.string().optional(),
        Source: z.string(),
        Destination: z.string(),
        RW: z.boolean(),
      }),
    ),
  }),
);

/**
 * @param filter as in `docker ps --filter`
 * @returns containers in any state, ascending by name
 * @throws DockerError
 */
export async function describeContainers(filter: string): Promise<readonly ContainerDescription[]> {
  const ids = await docker(["ps", "--all", "--quiet", "--filter", filter]);
  const containerIds = ids.split("\n").filter((id) => id !== "");
  if (containerIds.length === 0) return [];
  const described = parseDescriptions(await docker(["container", "inspect", ...containerIds]));
  return described.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

/** @param text the output of `docker container inspect` */
export function parseDescriptions(text: string): readonly ContainerDescription[] {
  const states = parseContainerStates(text);
  const inspected = descriptionsSchema.parse(JSON.parse(text));
  function findSharedNetwork(networkMode: string) {
    const owner = states[inspected.findIndex(({ Id }) => networkMode === `container:${Id}`)];
    return owner && { networkOwner: owner.name, addresses: owner.addresses };
  }
  return inspected.map(({ Config, HostConfig, Mounts }, index) => ({
    ...(states[index] as ContainerState),
    ...findSharedNetwork(HostConfig.NetworkMode),
    image: Config.Image,
    user: Config.User,
    command: Config.Cmd ?? [],
    labels: Config.Labels,
    environment: new Map((Config.Env ?? []).map(parseAssignment)),
    volumes: new Map(
      Mounts.filter(({ Type }) => Type === "volume" || Type === "bind").map(
        ({ Name, Source, Destination, RW }) =>
          [Destination, { name: Name ?? Source, writable: RW }] as const,
      ),
    ),
  }));
}

function parseAssignment(text: string): readonly [string, string] {
  const equalsIndex = text.indexOf("=");
  return [text.slice(0, equalsIndex), text.slice(equalsIndex + 1)];
}
