/** Reads how containers were made, so that others like them can be made. */
import { z } from "zod";
import { docker } from "./docker.ts";
import { type ContainerState, parseInspected } from "./inspect.ts";

export type ContainerDescription = ContainerState & {
  readonly image: string;
  readonly user: string;
  readonly command: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
  readonly environment: ReadonlyMap<string, string>;
  /** By mount point. */
  readonly volumes: ReadonlyMap<string, Volume>;
  /** The container whose networks it shares, if it has none of its own. `addresses` are then the holder's. */
  readonly holder?: string;
};

/** @property name of a volume, or path of a folder or file on the host */
export type Volume = { readonly name: string; readonly writable: boolean };

const describedSchema = z.array(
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
export async function describeAll(filter: string): Promise<readonly ContainerDescription[]> {
  const ids = await docker(["ps", "--all", "--quiet", "--filter", filter]);
  const found = ids.split("\n").filter((id) => id !== "");
  if (found.length === 0) return [];
  const described = parseDescribed(await docker(["container", "inspect", ...found]));
  return described.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

/** @param text the output of `docker container inspect` */
export function parseDescribed(text: string): readonly ContainerDescription[] {
  const states = parseInspected(text);
  const all = describedSchema.parse(JSON.parse(text));
  function sharedBy(networkMode: string) {
    const holder = states[all.findIndex(({ Id }) => networkMode === `container:${Id}`)];
    return holder && { holder: holder.name, addresses: holder.addresses };
  }
  return all.map(({ Config, HostConfig, Mounts }, at) => ({
    ...(states[at] as ContainerState),
    ...sharedBy(HostConfig.NetworkMode),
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
  const at = text.indexOf("=");
  return [text.slice(0, at), text.slice(at + 1)];
}
