/** Formats deployments for people. */

import { columns } from "../../lib/columns.ts";
import type { NamesByWallet } from "../../lib/memberNames.ts";
import { shellWord } from "../../lib/shellWord.ts";
import { memberName, type Named } from "./memberName.ts";
import type { Cluster } from "./open.ts";
import { isDone, type Replica, type Shown } from "./wait.ts";

export function listText(all: readonly Shown[]): string {
  if (all.length === 0) return "Nothing is to run.";
  const rows = all.map((deployment) => {
    const { name, spec, waiting, urls } = deployment;
    return [name, healthyOf(deployment), spec.image, waiting ?? urls.join(" ")];
  });
  return columns([["name", "healthy", "image", ""], ...rows]).join("\n");
}

/** Replicas that an update has yet to replace do not show that the new ones are well. */
function healthyOf({ spec, generation, replicas }: Shown): string {
  const healthy = replicas.filter(({ state }) => state === "healthy");
  const old = healthy.filter((each) => each.generation !== generation).length;
  const done = replicas.filter(
    (each) => each.generation === generation && isDone(each, spec),
  ).length;
  const failed = replicas.filter(
    (each) => each.generation === generation && each.state === "exited" && !isDone(each, spec),
  ).length;
  return [
    `${healthy.length - old} of ${spec.replicas}${old > 0 ? " new" : ""}`,
    ...(old > 0 ? [`${old} old`] : []),
    ...(done > 0 ? [`${done} done`] : []),
    ...(failed > 0
      ? [`${failed} ${spec.policy.restart === "never" ? "failed" : "restarting"}`]
      : []),
  ].join(", ");
}

export function textOf(shown: Shown, names: NamesByWallet): string {
  const { name, spec, waiting, replicas } = shown;
  const rows = replicas.map((replica) => {
    const { id, restarts, urls, reason } = replica;
    const where = urls.map(({ url }) => url).join(" ");
    return [id, memberName(replica, names), stateOf(replica, spec), `${restarts}`, reason ?? where];
  });
  const head = ["replica", "member", "state", "restarts", ""];
  return [
    name,
    `healthy: ${healthyOf(shown)}`,
    `image: ${imageOf(shown)}`,
    ...programOf(spec),
    ...(spec.front ?? []).map(
      ({ at, port }) => `front: port ${at} of every member leads to port ${port}`,
    ),
    ...(spec.uses ?? []).map((other) => `uses: the fronts of ${other}, at ${other}.cluster`),
    ...(spec.volumes ?? []).map(
      (volume) => `volume: ${volume.name} at ${volume.path}, limited only by its member's disk`,
    ),
    ...(waiting === null ? [] : [`waiting: ${waiting}`]),
    ...(rows.length === 0 ? [] : ["", ...columns([head, ...rows])]),
  ].join("\n");
}

export function imageOf({ spec, image }: Pick<Shown, "spec" | "image">): string {
  if (image === null) return `${spec.image}, which is looked for`;
  return image === spec.image ? image : `${spec.image}, which is ${image}`;
}

/** The command line, unless the image alone decides that. */
function programOf({ entrypoint = [], command }: Shown["spec"]): readonly string[] {
  const words = [...entrypoint, ...command].map(shellWord).join(" ");
  if (entrypoint.length > 0) return [`runs: ${words}`];
  return command.length > 0 ? [`runs: the image's entrypoint, if it has one, with ${words}`] : [];
}

/** In the console's words. */
export function stateOf(replica: Replica, spec: Shown["spec"]): string {
  const { state, exitCode } = replica;
  const shown = isDone(replica, spec) ? "done" : state;
  return exitCode === null ? shown : `${shown}, exit code ${exitCode}`;
}

export async function eventsOf(cluster: Cluster, name: string) {
  const { call } = cluster;
  const names = await cluster.names();
  const events = await call("GET /api/v1/deployments/:name/events", { params: { name } });
  const machines = await call("GET /api/v1/machines");
  const rows = events.map(({ atMs, replica, member, state, text }) => {
    const endpoint = machines.find((each) => each.member === member)?.endpoint ?? null;
    const who = member === null ? "" : memberName({ member, endpoint }, names);
    return [new Date(atMs).toISOString(), replica ?? "", who, state ?? "", text ?? ""];
  });
  return { document: { events }, text: columns(rows).join("\n") };
}

/** The replicas that would be started and stopped. */
export function planText(
  plan: {
    readonly start: readonly (Named & { readonly placement?: string })[];
    readonly stop: readonly (Named & { readonly id: string })[];
    readonly waiting: string | null;
  },
  names: NamesByWallet,
): string {
  const lines = [
    ...plan.start.map((replica) => {
      const why = replica.placement === undefined ? "" : `: ${replica.placement}`;
      return `start one at ${memberName(replica, names)}${why}`;
    }),
    ...plan.stop.map((replica) => `stop ${replica.id} at ${memberName(replica, names)}`),
    ...(plan.waiting === null ? [] : [`waiting: ${plan.waiting}`]),
  ];
  return lines.length === 0 ? "Nothing would be started or stopped." : lines.join("\n");
}
