/**
 * A front is a load-balanced port of a deployment: every member listens on it, and forwards connections to healthy
 * replicas.
 */
import type { Route } from "../../../framework/streams.ts";
import type { Rows } from "../../../framework/tables.ts";
import { isServing } from "../silence.ts";
import type { DeploymentSpec } from "../spec.ts";
import {
  type Deployment,
  type DeploymentCall,
  findReplicaVersion,
  listReplicas,
  type Member,
  type PreviousVersion,
  type Replica,
} from "../tables.ts";

/** FRONT_PORTS; both ends are included. */
export type PortRange = { readonly first: number; readonly last: number };

export type Front = {
  /** The port on which every member listens. */
  readonly listenPort: number;
  /** Whether replicas of some deployment connect to it. */
  readonly isUsed: boolean;
  readonly backends: readonly Backend[];
};
export type Backend = { readonly replica: Replica; readonly port: number };

type Tables = {
  readonly deployments: Rows<Deployment>;
  readonly formers: Rows<PreviousVersion>;
  readonly replicas: Rows<Replica>;
  readonly members: Rows<Member>;
};

/**
 * Returns the fronts, keyed by port. A contract can assign the same port to two deployments, in which case the older
 * deployment keeps it.
 */
export function listFronts(context: Tables, range: PortRange): ReadonlyMap<number, Front> {
  const deployments = [...context.deployments.entries()].map(([, deployment]) => deployment);
  const specs = [
    ...deployments,
    ...deployments.flatMap(({ name }) => context.formers.get(name) ?? []),
  ];
  const usedNames = new Set(specs.flatMap(({ spec }) => spec.uses ?? []));
  const fronts = new Map<number, Front>();
  for (const { name, spec } of deployments.sort((a, b) => a.createdMs - b.createdMs)) {
    for (const { at: listenPort, port } of spec.front ?? []) {
      if (fronts.has(listenPort) || !isWithin(range, listenPort)) continue;
      const serving = listReplicas(context, name).filter(
        (each) => each.wanted && isServing(context, each),
      );
      // During an update, the old replicas may serve this front on another port.
      const backends = serving.map((replica) => ({
        replica,
        port:
          findReplicaVersion(context, replica)?.spec.front?.find(
            (candidate) => candidate.at === listenPort,
          )?.port ?? port,
      }));
      fronts.set(listenPort, { listenPort, isUsed: usedNames.has(name), backends });
    }
  }
  return fronts;
}

/**
 * Orders the replicas round-robin. If the first replica is unreachable, the following ones are tried.
 * @param connectionCount how many connections this front has accepted so far
 */
export function roundRobinRoutes({ backends }: Front, connectionCount: number): readonly Route[] {
  const routes = backends.map(({ replica }) => ({ member: replica.member, target: replica.id }));
  const startIndex = connectionCount % Math.max(1, routes.length);
  return [...routes.slice(startIndex), ...routes.slice(0, startIndex)];
}

/**
 * Returns the fronts after a rollback. Fronts that were added after the target version are kept, because clients rely
 * on them.
 *
 * @returns `closed` lists the fronts that cannot be kept, because the target version lacks their container port
 */
export function frontsAfterRollback(
  currentSpec: DeploymentSpec,
  { front = [], ports }: DeploymentSpec,
) {
  const added = (currentSpec.front ?? []).filter(
    ({ at }) => !front.some((candidate) => candidate.at === at),
  );
  const keptFronts = added.filter(({ port }) => ports.some((candidate) => candidate.port === port));
  return {
    front: [...front, ...keptFronts],
    closed: added.filter((each) => !keptFronts.includes(each)),
  };
}

/**
 * Refuses a spec that asks for ports that the members cannot provide.
 * @param range null if FRONT_PORTS is not set
 */
export function requireFreeFronts(
  context: Pick<DeploymentCall, "deployments" | "refuse">,
  name: string,
  { front = [], ports, uses = [] }: DeploymentSpec,
  range: PortRange | null,
): void {
  if (range === null) {
    if (front.length + uses.length === 0) return;
    const detail =
      "front and uses need members with FRONT_PORTS, such as FRONT_PORTS=9000-9009, or compose/fronts.yaml";
    context.refuse(409, "front.off", { detail });
  }
  const allowed = `the members' FRONT_PORTS, ${range.first} to ${range.last}`;
  for (const { at: listenPort } of front) {
    if (!isWithin(range, listenPort)) {
      context.refuse(409, "front.outside", {
        detail: `front: expected one of ${allowed}, got ${listenPort}`,
      });
    }
    for (const [otherName, { spec }] of context.deployments.entries()) {
      if (otherName === name || !spec.front?.some((candidate) => candidate.at === listenPort))
        continue;
      const detail = `port ${listenPort} is in front of ${otherName}: expected another one of ${allowed}`;
      context.refuse(409, "front.taken", { detail });
    }
  }
  for (const { published } of ports) {
    if (published === null || !isWithin(range, published)) continue;
    const detail = `ports.published: expected a port outside of ${allowed}, got ${published}`;
    context.refuse(409, "front.taken", { detail });
  }
}

function isWithin({ first, last }: PortRange, port: number): boolean {
  return port >= first && port <= last;
}
