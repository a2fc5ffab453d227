/** Controls containers by name or id, and reads their state. */
import { z } from "zod";
import { docker, dockerPrinted, type Printed } from "../../target/docker/docker.ts";

export type ContainerState = {
  readonly name: string;
  readonly status: "created" | "running" | "paused" | "restarting" | "removing" | "exited" | "dead";
  /** Exit code of the last end; 0 if it never ended. */
  readonly exitCode: number;
  /** The container's address on each network, by docker's name; empty while it does not run. */
  readonly addresses: ReadonlyMap<string, string>;
};

const inspectedSchema = z.array(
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

/** @throws DockerError if there is no such container */
export async function stateOf(container: string): Promise<ContainerState> {
  const [state] = parseInspected(await docker(["container", "inspect", container]));
  if (state === undefined) throw new Error(`docker says nothing of ${container}`);
  return state;
}

/** @param text the output of `docker container inspect` */
export function parseInspected(text: string): readonly ContainerState[] {
  return inspectedSchema.parse(JSON.parse(text)).map(({ Name, State, NetworkSettings }) => ({
    name: Name.replace(/^\//, ""),
    status: State.Status,
    exitCode: State.ExitCode,
    addresses: new Map(
      Object.entries(NetworkSettings.Networks).map(([network, at]) => [network, at.IPAddress]),
    ),
  }));
}

const isDown = ["created", "exited"] as const;

/**
 * Sends SIGKILL. Resolves once the container is down, even if it had ended by itself. Docker does
 * not restart a container that it was told to kill, whatever its restart policy.
 *
 * @throws DockerError
 */
export async function kill(container: string): Promise<void> {
  await unlessSo("kill", container, isDown);
  await docker(["wait", container]);
}

/** Resolves once the container's process exists. Does nothing if it runs already. */
export async function start(container: string): Promise<void> {
  await docker(["start", container]);
}

/** Sends SIGTERM, and SIGKILL at the end of the grace. */
export async function stop(container: string, graceSeconds: number): Promise<void> {
  await docker(["stop", "--time", String(graceSeconds), container]);
}

/** Freezes all of the container's processes at once, between any two instructions. */
export async function pause(container: string): Promise<void> {
  await unlessSo("pause", container, ["paused", ...isDown]);
}

export async function unpause(container: string): Promise<void> {
  await unlessSo("unpause", container, ["running", ...isDown]);
}

/** @param wanted states in which docker refuses the command because there is nothing to do */
async function unlessSo(
  command: string,
  container: string,
  wanted: readonly ContainerState["status"][],
): Promise<void> {
  try {
    await docker([command, container]);
  } catch (error) {
    if (!wanted.includes((await stateOf(container)).status)) throw error;
  }
}

/** Everything that the container ever printed, over all of its starts. */
export function logsOf(container: string): Promise<Printed> {
  return dockerPrinted(["logs", container]);
}
