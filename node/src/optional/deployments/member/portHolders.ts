/**
 * Deals with containers that hold a replica's published port.
 *
 * Members may share an engine, as in a local cluster. A node that dies then leaves its containers running, and their
 * replacements need the same ports. So a member stops such a container, but only if it is a replica of the same
 * deployment that this cluster has given up. Its own member would do the same, and removes it when it is back.
 */
import { getErrorMessage } from "../../../errors.ts";
import type { Rows } from "../../../framework/tables.ts";
import type { Member, Replica } from "../tables.ts";
import {
  formatOwner,
  ownerLabel,
  replicaKeyLabel,
  stopContainer,
  type WorkloadHost,
} from "./containers.ts";

export type PortHolder = {
  readonly id: string;
  readonly name: string;
  readonly port: number;
  /** `NAME/ID`; null if the container is not a replica. */
  readonly replicaKey: string | null;
  /** The member that created it, from `formatOwner`; null if it has no such label. */
  readonly owner: string | null;
};
type ClusterView = { readonly replicas: Rows<Replica>; readonly members: Rows<Member> };

/** Whether the container is a replica that this cluster has given up. That is final, so an outdated view is safe. */
export function isGivenUp({ replicas, members }: ClusterView, holder: PortHolder): boolean {
  const owner = [...members.entries()].find(
    ([, { member, endpoint }]) =>
      endpoint !== undefined && formatOwner(member, endpoint) === holder.owner,
  )?.[1];
  if (owner === undefined || holder.replicaKey === null) return false;
  const replica = replicas.get(holder.replicaKey);
  // The lost replicas of a removed member are no longer listed.
  if (replica === undefined) return owner.standing === "removed";
  return replica.member === owner.member && replica.state === "lost";
}

type PortsContext = {
  readonly workloadHost: Pick<WorkloadHost, "engine">;
  readonly replica: Pick<Replica, "deployment" | "published">;
  readonly isGivenUp: (holder: PortHolder) => boolean;
};

/**
 * Frees the replica's published ports, and starts it.
 *
 * @param start creates and starts a container. It is called again if a replica that was given up took a port back in
 * the meantime, because that replica's member is cut off and keeps restarting it
 * @throws Error that names the container that holds a port
 */
export async function startOnFreePorts<Started>(
  context: PortsContext,
  start: (isRetry: boolean) => Promise<Started>,
): Promise<Started> {
  const { workloadHost, replica } = context;
  const mayStop = (holder: PortHolder) =>
    holder.replicaKey?.startsWith(`${replica.deployment}/`) === true && context.isGivenUp(holder);
  let holders = await listPortHolders(context);
  for (let isRetry = false; ; isRetry = true) {
    for (const { id } of holders.filter(mayStop)) await stopContainer(workloadHost, id, 0);
    try {
      return await start(isRetry);
    } catch (error) {
      const message = getErrorMessage(error);
      holders = (await listPortHolders(context)).filter(({ port }) => message.includes(`:${port}`));
      if (holders.length === 0) throw error;
      const other = holders.find((holder) => !mayStop(holder));
      if (other !== undefined) throw new Error(describeHolder(other), { cause: error });
    }
  }
}

function describeHolder({ port, name, replicaKey }: PortHolder): string {
  const container = `the container ${name}${replicaKey === null ? "" : ` (replica ${replicaKey})`}`;
  return `port ${port} of its machine is taken by ${container}: stop that container, or publish another port`;
}

async function listPortHolders({
  workloadHost,
  replica: { published },
}: PortsContext): Promise<readonly PortHolder[]> {
  if (published.length === 0) return [];
  type ListedContainer = {
    readonly Id: string;
    readonly Names: readonly string[];
    readonly Labels: Readonly<Record<string, string>> | null;
    readonly Ports: readonly { readonly PublicPort?: number; readonly Type: string }[] | null;
  };
  const query = { filters: JSON.stringify({ publish: published.map((port) => `${port}/tcp`) }) };
  const listed = await workloadHost.engine.json<readonly ListedContainer[]>(
    "GET",
    "/containers/json",
    { query },
  );
  return listed.flatMap(({ Id, Names, Labels, Ports }) =>
    published
      .filter((port) => Ports?.some((each) => each.Type === "tcp" && each.PublicPort === port))
      .map((port) => ({
        id: Id,
        name: Names[0]?.replace(/^\//, "") ?? Id,
        port,
        replicaKey: Labels?.[replicaKeyLabel] ?? null,
        owner: Labels?.[ownerLabel] ?? null,
      })),
  );
}
