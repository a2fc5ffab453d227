/** The containers of a member's relays. `relays.ts` explains what they are for. */
import { hash } from "node:crypto";
import { resolve } from "node:path";
import {
  createNamedContainer,
  emptyComposeLabels,
  removeContainer,
  startContainer,
  type WorkloadHost,
} from "../member/containers.ts";
import { buildHelperConfig } from "../member/helperContainer.ts";
import type { ProjectService } from "./services.ts";

/** Label with the relay's id. */
const relayLabel = "dstack-cluster.relay";
const memoryBytes = 256 * 2 ** 20;

/** Also the name of the relay's folder, so it is short. A container cannot change its names, so they are part of it. */
export function toRelayId({ deployment, project, hostNames }: ProjectService): string {
  return hash("sha256", JSON.stringify([deployment, project, hostNames])).slice(0, 16);
}

/** @returns pairs of a relay's id and its container's id */
export async function listRelays({ engine, label }: WorkloadHost) {
  type Listed = { readonly Id: string; readonly Labels: Readonly<Record<string, string>> };
  const query = { all: "1", filters: JSON.stringify({ label: [label, relayLabel] }) };
  const listed = await engine.json<readonly Listed[]>("GET", "/containers/json", { query });
  return listed.map(({ Id, Labels }) => [Labels[relayLabel] ?? "", Id] as const);
}

export const removeRelay = (host: WorkloadHost, container: string): Promise<void> =>
  removeContainer(host, container, 0);

/** Starts the service's relay, in place of one that has stopped or hangs. */
export async function startRelay(
  host: WorkloadHost,
  service: ProjectService,
  folder: string,
  programPath: string,
): Promise<void> {
  const id = toRelayId(service);
  for (const [listedId, container] of await listRelays(host)) {
    if (listedId === id) await removeRelay(host, container);
  }
  const [labelName = "", nodeId = ""] = host.label.split("=");
  const helper = await buildHelperConfig(host, { command: [programPath], folder: resolve(folder) });
  await host.networks.withNetworks(async () => {
    const network = await host.networks.ensureProjectNetwork(service.project);
    const body = {
      ...helper,
      Labels: { ...emptyComposeLabels, [labelName]: nodeId, [relayLabel]: id },
      HostConfig: {
        ...helper.HostConfig,
        NetworkMode: network,
        // The engine's resolver would send queries for unknown names to the outside.
        Dns: ["127.0.0.1"],
        Memory: memoryBytes,
        MemorySwap: memoryBytes,
      },
      NetworkingConfig: { EndpointsConfig: { [network]: { Aliases: service.hostNames } } },
    };
    const container = await createNamedContainer(host, `${service.deployment}-relay`, body);
    await startContainer(host, container);
  });
}
