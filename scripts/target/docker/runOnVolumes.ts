import { docker } from "./docker.ts";
import { labels, type NodeContainer } from "./parts.ts";

/**
 * A node with an engine's socket runs as root, on volumes that the image's own user owns. For any other user these
 * capabilities have no effect.
 */
export const fileAccessCapabilities = ["CHOWN", "DAC_OVERRIDE", "FOWNER"].flatMap((name) => [
  "--cap-add",
  name,
]);

/**
 * @param steps shell commands, each run only if those before it succeeded
 * @returns their output
 * @throws DockerError
 */
export function runOnVolumes(node: NodeContainer, steps: readonly string[]): Promise<string> {
  const mounts = toVolumeArgs(node);
  const confined = ["--network", "none", "--read-only", "--cap-drop", "ALL", "--user", node.user];
  const script = steps.join(" && ");
  // The image carries its project's label. With it, `docker compose up` would report this container in its output.
  const outsideProject = ["--label", `${labels.project}=`];
  const options = [...confined, ...fileAccessCapabilities, ...mounts, ...outsideProject];
  return docker(["run", "--rm", ...options, node.image, "sh", "-c", script]);
}

/** All of the node's volumes, at the same mount points. */
export function toVolumeArgs({ volumes }: NodeContainer): readonly string[] {
  return [...volumes].flatMap(([path, { name, writable }]) => [
    "--volume",
    `${name}:${path}${writable ? "" : ":ro"}`,
  ]);
}
