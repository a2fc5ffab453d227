/** Controls networks by their Docker names, which begin with the Compose project's name. */
import { z } from "zod";
import { docker } from "../../clusterAccess/docker/docker.ts";

const ipamSchema = z.array(
  z.object({ IPAM: z.object({ Config: z.array(z.object({ Gateway: z.string().optional() })) }) }),
);

/**
 * Disconnects a container from a network immediately, without notifying its peers. Established connections time out,
 * and names that exist only on this network no longer resolve.
 *
 * @throws DockerError, also if the container is not connected to the network
 */
export async function disconnect(network: string, container: string): Promise<void> {
  await docker(["network", "disconnect", network, container]);
}

/**
 * @param alias the container's name for others on that network; docker forgets it on a disconnect
 * @throws DockerError, also if the container is on it already
 */
export async function connect(network: string, container: string, alias: string): Promise<void> {
  await docker(["network", "connect", "--alias", alias, network, container]);
}

/** The address of the network's bridge on the host; `null` if docker knows of none. */
export async function findGateway(network: string): Promise<string | null> {
  const [description] = ipamSchema.parse(JSON.parse(await docker(["network", "inspect", network])));
  return description?.IPAM.Config[0]?.Gateway ?? null;
}
