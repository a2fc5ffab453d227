/** Controls containers by name or id, and reads their state. */
import { docker, dockerPrinted, type Printed } from "../../target/docker/docker.ts";
import { type ContainerState, parseInspected } from "../../target/docker/inspect.ts";

/** @throws DockerError if there is no such container */
export async function stateOf(container: string): Promise<ContainerState> {
  const [state] = parseInspected(await docker(["container", "inspect", container]));
  if (state === undefined) throw new Error(`docker says nothing of ${container}`);
  return state;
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
