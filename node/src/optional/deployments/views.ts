/** Deployments as clients see them. */
import type { Rows } from "../../framework/tables.ts";
import { describeSilence, isServing, lostMs } from "./silence.ts";
import { deploymentName } from "./spec.ts";
import {
  type Deployment,
  findSlot,
  listReplicas,
  type Member,
  type PreviousVersion,
  type Replica,
} from "./tables.ts";
import { computeWorkloadName } from "./workloadName.ts";

type ViewTables = {
  readonly replicas: Rows<Replica>;
  readonly waiting: Rows<string>;
  readonly formers: Rows<PreviousVersion>;
  readonly members: Rows<Member>;
};

export function toDeploymentView(tables: ViewTables, deployment: Deployment) {
  const replicas = listReplicas(tables, deployment.name);
  const former = tables.formers.get(deployment.name);
  const views = replicas.map((replica) => toReplicaView(tables, replica));
  const serving = replicas.filter((replica) => isServing(tables, replica));
  return {
    ...deployment,
    /** The user as whom its replicas use the store; null until its image is resolved. */
    ...(deployment.spec.login === true && { workload: computeWorkloadName(deployment) }),
    /** Why replicas are missing; null if none are missing, or if they are already starting. */
    waiting: tables.waiting.get(deployment.name) ?? null,
    /** The image that a rollback would run again; null if no other version was healthy. */
    formerImage: former === undefined ? null : (former.image ?? former.spec.image),
    healthy: views.filter(({ state }) => state === "healthy").length,
    /** The URLs of replicas that clients should use. */
    urls: serving.flatMap(({ urls }) => urls.map(({ url }) => url)),
    replicas: views,
  };
}

export function toReplicaView(tables: Pick<ViewTables, "members">, replica: Replica) {
  const { deployment, id, member, generation, wanted, state, reason, restarts, urls } = replica;
  const { exitCode, sinceMs, resources } = replica;
  const silence = describeSilence(tables, replica);
  return {
    deployment,
    id,
    slot: findSlot(tables, member),
    member,
    endpoint: tables.members.get(member)?.endpoint ?? null,
    generation,
    wanted,
    state: silence === null ? state : ("silent" as const),
    reason: silence ?? reason,
    restarts,
    urls: silence === null || isServing(tables, replica) ? urls : [],
    exitCode,
    sinceMs,
    resources,
    /** Why the replica's member was chosen; null if the leader that chose it ran commit e48c7c7e. */
    placement: replica.placement ?? null,
    volumes: replica.volumes ?? [],
    /** The ports on which the other services of its project reach it. */
    listening: replica.listening ?? [],
    /** Whether its image has a HEALTHCHECK; null until it has started, or if its health kind is not `image`. */
    hasImageCheck: replica.hasImageCheck ?? null,
  };
}

/** Each member's capacity for workloads, unless it is sealed, and how much of it is in use. */
export function listMachines(tables: {
  readonly replicas: Rows<Replica>;
  readonly members: Rows<Member>;
}) {
  const assigned = [...tables.replicas.entries()].flatMap(([, replica]) =>
    replica.state === "lost" ? [] : replica,
  );
  return [...tables.members.entries()].map(
    ([, { slot, member, endpoint = null, capacity, sealed, reason, silentMs }]) => {
      const memberReplicas = assigned.filter((replica) => replica.member === member);
      const sumUsed = (resource: "cpu" | "memoryMb") =>
        memberReplicas.reduce((sum, { resources }) => sum + resources[resource], 0);
      const used = { cpu: sumUsed("cpu"), memoryMb: sumUsed("memoryMb") };
      const states = { sealed: sealed !== null, lost: silentMs >= lostMs };
      return { slot, member, endpoint, capacity, used, reason, ...states };
    },
  );
}

/** Returns `web-shop` for `registry.example/team/web-shop:1.2`. */
export function deriveDeploymentName(image: string): string {
  const [imageName = ""] = image.split("/").pop()?.split(/[:@]/) ?? [];
  const name = imageName.toLowerCase().replace(/[^a-z0-9]+/g, "-");
  const parsed = deploymentName.safeParse(name.slice(0, 40).replace(/-$/, ""));
  return parsed.success ? parsed.data : "app";
}
