/** Controls containers by name or id, and reads their state. */
import { type DockerOutput, docker, dockerWithStderr } from "../../clusterAccess/docker/docker.ts";
import { type ContainerState, parseContainerStates } from "../../clusterAccess/docker/inspect.ts";

/** @throws DockerError if there is no such container */
export async function inspectContainer(container: string): Promise<ContainerState> {
  const [state] = parseContainerStates(await docker(["container", "inspect", container]));
  if (state === undefined) throw new Error(`docker inspect returned nothing for ${container}`);
  return state;
}

const stoppedStatuses = ["created", "exited"] as const;

/**
 * Sends SIGKILL. Resolves once the container is down, even if it had ended by itself. Docker does
 * not restart a container that it was told to kill, whatever its restart policy.
 *
 * @throws DockerError
 */
export async function kill(container: string): Promise<void> {
  await runIdempotent("kill", container, stoppedStatuses);
  await docker(["wait", container]);
}

/** Resolves once the container's process exists. Does nothing if it runs already. */
export async function start(container: string): Promise<void> {
  await docker(["start", container]);
}

/** Sends SIGTERM, and SIGKILL after the grace period. */
export async function stop(container: string, graceSeconds: number): Promise<void> {
  await docker(["stop", "--time", String(graceSeconds), container]);
}

export async function unpause(container: string): Promise<void> {
  await runIdempotent("unpause", container, ["running", ...stoppedStatuses]);
}

/** @param noOpStatuses states in which docker refuses the command because there is nothing to do */
async function runIdempotent(
  command: string,
  container: string,
  noOpStatuses: readonly ContainerState["status"][],
): Promise<void> {
  try {
    await docker([command, container]);
  } catch (error) {
    if (!noOpStatuses.includes((await inspectContainer(container)).status)) throw error;
  }
}

/** Everything that the container ever printed, over all of its starts. */
export function readLogs(container: string): Promise<DockerOutput> {
  return dockerWithStderr(["logs", container]);
}
