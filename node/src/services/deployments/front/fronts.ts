/** Ports in front of a deployment: each member listens there, and passes connections to healthy replicas. */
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
  readonly at: number;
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

/** The fronts by their ports. A contract can give two deployments one port: the older one keeps it. */
export function listFronts(c: Tables, range: PortRange): ReadonlyMap<number, Front> {
  const all = [...c.deployments.entries()].map(([, deployment]) => deployment);
  const specs = [...all, ...all.flatMap(({ name }) => c.formers.get(name) ?? [])];
  const used = new Set(specs.flatMap(({ spec }) => spec.uses ?? []));
  const fronts = new Map<number, Front>();
  for (const { name, spec } of all.sort((a, b) => a.createdMs - b.createdMs)) {
    for (const { at, port } of spec.front ?? []) {
      if (fronts.has(at) || !isWithin(range, at)) continue;
      const serving = listReplicas(c, name).filter((each) => each.wanted && isServing(c, each));
      // During an update, the old replicas may serve this front on another port.
      const backends = serving.map((replica) => ({
        replica,
        port:
          findReplicaVersion(c, replica)?.spec.front?.find((candidate) => candidate.at === at)
            ?.port ?? port,
      }));
      fronts.set(at, { at, isUsed: used.has(name), backends });
    }
  }
  return fronts;
}

/** Replicas take turns. If one cannot be reached, the next ones are tried. @param nth counts the connections */
export function roundRobinRoutes({ backends }: Front, nth: number): readonly Route[] {
  const routes = backends.map(({ replica }) => ({ member: replica.member, target: replica.id }));
  const first = nth % Math.max(1, routes.length);
  return [...routes.slice(first), ...routes.slice(0, first)];
}

/**
 * The fronts after a rollback. Clients rely on those that were added since, so they stay.
 *
 * @returns `closed`: those that cannot stay, because the former version lacks their port
 */
export function frontsAfterRollback(
  present: DeploymentSpec,
  { front = [], ports }: DeploymentSpec,
) {
  const added = (present.front ?? []).filter(
    ({ at }) => !front.some((candidate) => candidate.at === at),
  );
  const served = added.filter(({ port }) => ports.some((candidate) => candidate.port === port));
  return { front: [...front, ...served], closed: added.filter((each) => !served.includes(each)) };
}

/** Refuses a specification whose ports the members cannot give it. @param range null without FRONT_PORTS */
export function requireFreeFronts(
  c: Pick<DeploymentCall, "deployments" | "refuse">,
  name: string,
  { front = [], ports, uses = [] }: DeploymentSpec,
  range: PortRange | null,
): void {
  if (range === null) {
    if (front.length + uses.length === 0) return;
    const detail =
      "front and uses need members with FRONT_PORTS, such as FRONT_PORTS=9000-9009, or compose/fronts.yaml";
    c.refuse(409, "front.off", { detail });
  }
  const allowed = `the members' FRONT_PORTS, ${range.first} to ${range.last}`;
  for (const { at } of front) {
    if (!isWithin(range, at)) {
      c.refuse(409, "front.outside", { detail: `front: expected one of ${allowed}, got ${at}` });
    }
    for (const [other, { spec }] of c.deployments.entries()) {
      if (other === name || !spec.front?.some((candidate) => candidate.at === at)) continue;
      const detail = `port ${at} is in front of ${other}: expected another one of ${allowed}`;
      c.refuse(409, "front.taken", { detail });
    }
  }
  for (const { published } of ports) {
    if (published === null || !isWithin(range, published)) continue;
    const detail = `ports.published: expected a port outside of ${allowed}, got ${published}`;
    c.refuse(409, "front.taken", { detail });
  }
}

function isWithin({ first, last }: PortRange, port: number): boolean {
  return port >= first && port <= last;
}
