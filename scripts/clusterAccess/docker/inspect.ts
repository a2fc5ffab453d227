/** Parses the state of containers from the output of `docker container inspect`. */
import { z } from "zod";

export type ContainerState = {
  readonly name: string;
  readonly status: "created" | "running" | "paused" | "restarting" | "removing" | "exited" | "dead";
  /** The exit code of the container's last exit; 0 if it has never exited. */
  readonly exitCode: number;
  /**
   * The container's address on each network, keyed by Docker's name for the network. Empty while the container is not
   * running.
   */
  readonly addresses: ReadonlyMap<string, string>;
};

export const containerStatesSchema = z.array(
  z.object({
    Name: z.string(),
    State: z.object({
      Status: z.enum(["created", "running", "paused", "restarting", "removing", "exited", "dead"]),
      ExitCode: z.number(),
    }),
    NetworkSettings: z.object({
      Networks: z.record(z.string(), z.object({ IPAddress: z.string() })),
    }),
  }),
);
/** @param text the output of `docker container inspect` */
export function parseContainerStates(text: string): readonly ContainerState[] {
  return containerStatesSchema.parse(JSON.parse(text)).map(({ Name, State, NetworkSettings }) => ({
    name: Name.replace(/^\//, ""),
    status: State.Status,
    exitCode: State.ExitCode,
    addresses: new Map(
      Object.entries(NetworkSettings.Networks).map(([network, endpoint]) => [
        network,
        endpoint.IPAddress,
      ]),
    ),
  }));
}
