/**
 * Pauses a container. With cgroup v1, each of its threads must get a processor before it is frozen. On a busy host the
 * runtime does not wait that long: it lets the container run on, and leaves the next attempt to its caller.
 */
import { setTimeout as delay } from "node:timers/promises";
import { docker } from "./docker.ts";

const attemptsMax = 20;
const retryMs = 100;

/**
 * Freezes all of the container's processes, between any two instructions.
 * Does nothing if the container is paused already, or has stopped.
 *
 * @throws DockerError if there is no such container, or if it still runs after the last attempt
 */
export async function pauseContainer(container: string): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      await docker(["pause", container]);
      return;
    } catch (error) {
      const status = await docker([
        "container",
        "inspect",
        "--format={{.State.Status}}",
        container,
      ]);
      if (["paused", "created", "exited"].includes(status.trim())) return;
      if (attempt === attemptsMax) throw error;
    }
    await delay(retryMs);
  }
}
