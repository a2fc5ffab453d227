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

type ViewTables = {
  readonly replicas: Rows<Replica>;
  readonly waiting: Rows<string>;
  readonly formers: Rows<PreviousVersion>;
  readonly members: Rows<Member>;
};

export function toDeploymentView(c: ViewTables, deployment: Deployment) {
  const replicas = listReplicas(c, deployment.name);
  const former = c.formers.get(deployment.name);
  const views = replicas.map((replica) => toReplicaView(c, replica));
  const serving = replicas.filter((replica) => isServing(c, replica));
  return {
    ...deployment,
    /** Why replicas are missing; null if none are, or they are on their way. */
    waiting: c.waiting.get(deployment.name) ?? null,
    /** The image that a rollback would run again; null if no other version was healthy. */
    formerImage: former === undefined ? null : (former.image ?? former.spec.image),
    healthy: views.filter(({ state }) => state === "healthy").length,
    /** The URLs of replicas that clients should use. */
    urls: serving.flatMap(({ urls }) => urls.map(({ url }) => url)),
    replicas: views,
  };
}

export function toReplicaView(c: Pick<ViewTables, "members">, replica: Replica) {
  const { deployment, id, member, generation, wanted, state, reason, restarts, urls } = replica;
  const { exitCode, sinceMs, resources } = replica;
  const silence = describeSilence(c, replica);
  return {
    deployment,
    id,
    slot: findSlot(c, member),
    member,
    endpoint: c.members.get(member)?.endpoint ?? null,
    generation,
    wanted,
    state: silence === null ? state : ("silent" as const),
    reason: silence ?? reason,
    restarts,
    urls: silence === null || isServing(c, replica) ? urls : [],
    exitCode,
    sinceMs,
    resources,
    /** Why its member was chosen; null if a leader of e48c7c7e chose it. */
    placement: replica.placement ?? null,
    volumes: replica.volumes ?? [],
  };
}

/** Each member's capacity for workloads, unless it is sealed, and how much of it is in use. */
export function listMachines(c: {
  readonly replicas: Rows<Replica>;
  readonly members: Rows<Member>;
}) {
  const assigned = [...c.replicas.entries()].flatMap(([, replica]) =>
    replica.state === "lost" ? [] : replica,
  );
  return [...c.members.entries()].map(
    ([, { slot, member, endpoint = null, capacity, sealed, reason, silentMs }]) => {
      const here = assigned.filter((each) => each.member === member);
      const sumUsed = (resource: "cpu" | "memoryMb") =>
        here.reduce((sum, { resources }) => sum + resources[resource], 0);
      const used = { cpu: sumUsed("cpu"), memoryMb: sumUsed("memoryMb") };
      const states = { sealed: sealed !== null, lost: silentMs >= lostMs };
      return { slot, member, endpoint, capacity, used, reason, ...states };
    },
  );
}

/** Returns `web-shop` for `registry.example/team/web-shop:1.2`. */
export function deriveDeploymentName(image: string): string {
  const [last = ""] = image.split("/").pop()?.split(/[:@]/) ?? [];
  const name = last.toLowerCase().replace(/[^a-z0-9]+/g, "-");
  const parsed = deploymentName.safeParse(name.slice(0, 40).replace(/-$/, ""));
  return parsed.success ? parsed.data : "app";
}
