/** Runs shell commands on a node's volumes, in a temporary container. This works while the node is stopped. */
import { labels, type NodeContainer } from "./clusterContainers.ts";
import { docker } from "./docker.ts";

/**
 * A node that has a container engine's socket runs as root, on volumes that belong to the image's default user, so it
 * needs these capabilities. They have no effect for any user other than root.
 */
export const fileAccessCapabilities = ["CHOWN", "DAC_OVERRIDE", "FOWNER"].flatMap((name) => [
  "--cap-add",
  name,
]);

/**
 * @param steps shell commands; each runs only if the previous commands succeeded
 * @returns the output of the commands
 * @throws DockerError
 */
export function runOnVolumes(node: NodeContainer, steps: readonly string[]): Promise<string> {
  const mounts = toVolumeArgs(node);
  const isolationArgs = [
    "--network",
    "none",
    "--read-only",
    "--cap-drop",
    "ALL",
    "--user",
    node.user,
  ];
  const script = steps.join(" && ");
  // Clear the project label that the image carries. Otherwise `docker compose up` would report this container in its
  // output.
  const clearProjectLabel = ["--label", `${labels.project}=`];
  const options = [...isolationArgs, ...fileAccessCapabilities, ...mounts, ...clearProjectLabel];
  return docker(["run", "--rm", ...options, node.image, "sh", "-c", script]);
}

/** The `docker run` arguments that mount all of the node's volumes at the same mount points. */
export function toVolumeArgs({ volumes }: NodeContainer): readonly string[] {
  return [...volumes].flatMap(([path, { name, writable }]) => [
    "--volume",
    `${name}:${path}${writable ? "" : ":ro"}`,
  ]);
}
