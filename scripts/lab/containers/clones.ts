/** Clones: a second container for a member that is already running. */

import { nodeName } from "../../clusterAccess/addresses.ts";
import {
  type ClusterContainers,
  findNodeContainer,
  getPeerHostName,
  labels,
  type NodeContainer,
} from "../../clusterAccess/docker/clusterContainers.ts";
import { docker } from "../../clusterAccess/docker/docker.ts";
import { toVolumeArgs } from "../../clusterAccess/docker/runOnVolumes.ts";
import { ChangeError } from "../../lib/failure.ts";
import { pollUntil } from "../../lib/wait.ts";
import { cloneName } from "../../local/control/faults.ts";
import { type CloneFaults, cloneReadyWithinMs } from "../faultInjector.ts";
import { kill, start } from "./containers.ts";
import type { Mesh } from "./extras.ts";
import { connect } from "./networks.ts";
import { copyDisk, copyPath } from "./volumes.ts";

/**
 * A clone has no published port, so this script checks its status from inside the container, where the certificate need
 * not be verified.
 */
const statusProbeScript =
  "process.env.NODE_TLS_REJECT_UNAUTHORIZED = '0';" +
  "fetch(new URL(process.env.ENDPOINT).protocol + '//127.0.0.1:8080/status')" +
  ".then((response) => response.json())" +
  ".then(({ role }) => process.exit(role === 'unregistered' ? 1 : 0), () => process.exit(1))";

export type ClonesOptions = {
  readonly project: string;
  readonly inspect: () => Promise<ClusterContainers>;
  /** Docker's name of the network on which nodes reach the chain. */
  readonly chainNetwork: string;
  readonly meshes: readonly Mesh[];
  /** Called for a clone that has ended, before its container is removed. */
  readonly onEnded: (clone: NodeContainer) => Promise<void>;
  readonly log: (line: string) => void;
};

export function containerClones(options: ClonesOptions): CloneFaults {
  const { project, inspect, chainNetwork, meshes, onEnded, log } = options;
  const containerName = (number: number) => `${project}-${cloneName(number)}`;

  async function remove(clone: NodeContainer): Promise<void> {
    await kill(clone.name);
    await onEnded(clone);
    await docker(["rm", clone.name]);
  }

  return {
    async prepare(number) {
      const containers = await inspect();
      if (
        containers.clones.some((clone) => clone.number === number && clone.status === "running")
      ) {
        throw new ChangeError(`${cloneName(number)} is already running; \`fault heal\` stops it`);
      }
      await copyDisk(findNodeContainer(containers, number), "clones");
    },
    async start(number) {
      const containers = await inspect();
      // A clone that exited on its own still has a container, which must be removed first.
      for (const oldClone of containers.clones)
        if (oldClone.number === number) await remove(oldClone);
      const node = findNodeContainer(containers, number);
      await docker(buildCreateArgs(node, containerName(number), chainNetwork));
      // The clone gets the original's network alias, so Docker's DNS gives members the two addresses in turn.
      for (const network of node.addresses.keys()) {
        const isMesh = meshes.some((mesh) => mesh.network === network);
        const alias = isMesh ? getPeerHostName(node) : containerName(number);
        if (network !== chainNetwork) await connect(network, containerName(number), alias);
      }
      await start(containerName(number));
      const probeArgs = ["exec", containerName(number), "node", "--eval", statusProbeScript];
      const isReady = () =>
        docker(probeArgs)
          .then(() => true)
          .catch(() => false);
      await pollUntil(isReady, cloneReadyWithinMs);
      log(`${cloneName(number)} started beside ${nodeName(number)}`);
    },
    async endAll() {
      for (const clone of (await inspect()).clones) {
        await remove(clone);
        log(`${cloneName(clone.number)} ended`);
      }
    },
  };
}

/**
 * Builds the `docker create` arguments for a container like the original, but with a different disk and without
 * published ports.
 */
function buildCreateArgs(node: NodeContainer, name: string, network: string): readonly string[] {
  // With these labels, `docker compose down` removes the clone too, and `docker compose up` removes it as a surplus
  // replica.
  const cloneLabels = { ...node.labels, [labels.number]: "2", [labels.clone]: "yes" };
  const environment = new Map([...node.environment, ["DATA_DIR", copyPath("clones", node.number)]]);
  // These are on the original's volumes, where other programs read what the original writes.
  environment.delete("SHARED_PORTS_FILE");
  environment.delete("LOG_DIR");
  return [
    ...["create", "--name", name, "--network", network, "--user", node.user],
    ...["--read-only", "--tmpfs", "/tmp:size=64m"],
    // A node that runs as root must access volumes that belong to the image's user.
    ...["--cap-drop", "ALL", "--cap-add", "DAC_OVERRIDE"],
    ...["--security-opt", "no-new-privileges:true"],
    ...Object.entries(cloneLabels).flatMap(([key, value]) => ["--label", `${key}=${value}`]),
    ...[...environment].flatMap(([key, value]) => ["--env", `${key}=${value}`]),
    ...toVolumeArgs(node),
    node.image,
    ...node.command,
  ];
}
