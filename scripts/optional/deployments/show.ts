/** Formats deployments for display. */

import { columns } from "../../lib/columns.ts";
import type { NamesByWallet } from "../../lib/memberNames.ts";
import { shellWord } from "../../lib/shellWord.ts";
import { type MemberRef, memberName } from "./memberName.ts";
import type { Cluster } from "./open.ts";
import { type DeploymentView, isDone, type Replica } from "./wait.ts";

export function formatDeploymentList(deployments: readonly DeploymentView[]): string {
  if (deployments.length === 0) return "There are no deployments.";
  const rows = deployments.map((deployment) => {
    const { name, spec, waiting, urls } = deployment;
    return [name, formatHealth(deployment), spec.image, waiting ?? urls.join(" ")];
  });
  return columns([["name", "healthy", "image", ""], ...rows]).join("\n");
}

/** Old replicas are counted separately during an update: they do not show that the new ones are healthy. */
function formatHealth({ spec, generation, replicas }: DeploymentView): string {
  const healthy = replicas.filter(({ state }) => state === "healthy");
  const oldCount = healthy.filter((item) => item.generation !== generation).length;
  const doneCount = replicas.filter(
    (item) => item.generation === generation && isDone(item, spec),
  ).length;
  const failedCount = replicas.filter(
    (item) => item.generation === generation && item.state === "exited" && !isDone(item, spec),
  ).length;
  return [
    `${healthy.length - oldCount} of ${spec.replicas}${oldCount > 0 ? " new" : ""}`,
    ...(oldCount > 0 ? [`${oldCount} old`] : []),
    ...(doneCount > 0 ? [`${doneCount} done`] : []),
    ...(failedCount > 0
      ? [`${failedCount} ${spec.policy.restart === "never" ? "failed" : "restarting"}`]
      : []),
  ].join(", ");
}

export function formatDeployment(deployment: DeploymentView, names: NamesByWallet): string {
  const { name, spec, waiting, replicas } = deployment;
  const rows = replicas.map((replica) => {
    const { id, state, restarts, urls, reason } = replica;
    const urlList = urls.map(({ url }) => url).join(" ");
    return [
      id,
      memberName(replica, names),
      formatReplicaState(replica, spec),
      `${restarts}`,
      // A healthy replica's reason is a warning, so its URLs are still of use.
      state === "healthy" ? `${urlList} ${reason ?? ""}`.trim() : (reason ?? urlList),
    ];
  });
  const header = ["replica", "member", "state", "restarts", ""];
  return [
    name,
    `healthy: ${formatHealth(deployment)}`,
    `image: ${formatImage(deployment)}`,
    ...(spec.project
      ? [`Compose: the service ${spec.project.service} of ${spec.project.name}`]
      : []),
    ...(spec.hostNames ? [`host names in its project: ${spec.hostNames.join(", ")}`] : []),
    ...formatCommand(spec),
    ...formatWorkload(deployment.workload),
    ...(spec.front ?? []).map(
      ({ at, port }) => `front: port ${at} of every member forwards to port ${port}`,
    ),
    ...(spec.uses ?? []).map(
      (usedDeployment) => `uses: the fronts of ${usedDeployment}, at ${usedDeployment}.cluster`,
    ),
    ...(spec.volumes ?? []).map(
      (volume) => `volume: ${volume.name} at ${volume.path}, limited only by its member's disk`,
    ),
    ...(waiting === null ? [] : [`waiting: ${waiting}`]),
    ...(rows.length === 0 ? [] : ["", ...columns([header, ...rows])]),
  ].join("\n");
}

export function formatImage({ spec, image }: Pick<DeploymentView, "spec" | "image">): string {
  if (image === null) return `${spec.image}, which is being resolved`;
  return image === spec.image ? image : `${spec.image}, which is ${image}`;
}

/** Formats the command line. Returns nothing if the spec overrides neither the image's entrypoint nor its command. */
function formatCommand({ entrypoint = [], command }: DeploymentView["spec"]): readonly string[] {
  const words = [...entrypoint, ...command].map(shellWord).join(" ");
  if (entrypoint.length > 0) return [`runs: ${words}`];
  return command.length > 0 ? [`runs: the image's entrypoint, if it has one, with ${words}`] : [];
}

/** @param workload undefined without a login */
function formatWorkload(workload: string | null | undefined): readonly string[] {
  if (workload === undefined) return [];
  return [`workload: ${workload ?? "known once its image is resolved"}`];
}

/** Uses the words that the web console uses. */
export function formatReplicaState(replica: Replica, spec: DeploymentView["spec"]): string {
  const { state, exitCode } = replica;
  const label = isDone(replica, spec) ? "done" : state;
  return exitCode === null ? label : `${label}, exit code ${exitCode}`;
}

export async function showEvents(cluster: Cluster, name: string) {
  const { call } = cluster;
  const names = await cluster.names();
  const events = await call("GET /api/v1/deployments/:name/events", { params: { name } });
  const machines = await call("GET /api/v1/machines");
  const rows = events.map(({ atMs, replica, member, state, text }) => {
    const endpoint = machines.find((item) => item.member === member)?.endpoint ?? null;
    const memberLabel = member === null ? "" : memberName({ member, endpoint }, names);
    return [new Date(atMs).toISOString(), replica ?? "", memberLabel, state ?? "", text ?? ""];
  });
  return { document: { events }, text: columns(rows).join("\n") };
}

/** The replicas that would be started and stopped. */
export function formatPlacementPlan(
  plan: {
    readonly start: readonly (MemberRef & { readonly placement?: string })[];
    readonly stop: readonly (MemberRef & { readonly id: string })[];
    readonly waiting: string | null;
    readonly workload?: string | null;
  },
  names: NamesByWallet,
): string {
  const lines = [
    ...plan.start.map((replica) => {
      const placementNote = replica.placement === undefined ? "" : `: ${replica.placement}`;
      return `start one at ${memberName(replica, names)}${placementNote}`;
    }),
    ...plan.stop.map((replica) => `stop ${replica.id} at ${memberName(replica, names)}`),
    ...(plan.waiting === null ? [] : [`waiting: ${plan.waiting}`]),
  ];
  const changes = lines.length === 0 ? ["Nothing would be started or stopped."] : lines;
  return [...changes, ...formatWorkload(plan.workload)].join("\n");
}
