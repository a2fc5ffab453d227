/** The tables of `deployment members`, `versions`, `volumes` and `stats`. */

import type { ReplicaUsage } from "../../../node/src/optional/deployments/member/memberApi.ts";
import type { MemberStatus } from "../../../node/src/runtime/api/status.ts";
import { columns } from "../../lib/columns.ts";
import { diffSpecs, formatDiffLines } from "./diff.ts";
import { memberName } from "./memberName.ts";
import type { Cluster } from "./open.ts";
import { formatImage, formatReplicaState } from "./show.ts";

/** Every member of the contract, with its free capacity and its containers. */
export async function showMembers(cluster: Pick<Cluster, "call" | "text" | "names">) {
  const { call, text } = cluster;
  const [names, listed, machines, deployments] = await Promise.all([
    cluster.names(),
    text("/members").then((json) => JSON.parse(json) as readonly MemberStatus[]),
    call("GET /api/v1/machines"),
    call("GET /api/v1/deployments"),
  ]);
  const members = listed.map(({ slot, wallet: member, endpoint, role, attestation }) => {
    const containers = deployments.flatMap(({ name, spec, replicas }) =>
      replicas
        .filter((replica) => replica.member === member)
        .map((replica) => ({
          deployment: name,
          id: replica.id,
          state: formatReplicaState(replica, spec),
        })),
    );
    const machine = machines.find((each) => each.member === member) ?? null;
    return {
      name: names.get(member) ?? null,
      slot,
      member,
      endpoint,
      role,
      attestation,
      machine,
      containers,
    };
  });
  const rows = members.map((each) => [
    memberName(each, names),
    each.role ?? "unknown",
    each.attestation,
    formatFreeCapacity(each.machine),
    each.containers.map(({ deployment, id, state }) => `${deployment} ${id}: ${state}`).join("; "),
  ]);
  const header = ["member", "role", "attestation", "free", "containers"];
  const waiting = deployments.flatMap(({ name, waiting }) =>
    waiting === null ? [] : `${name} is waiting: ${waiting}`,
  );
  return { document: { members }, text: [...columns([header, ...rows]), ...waiting].join("\n") };
}

type Amounts = { readonly cpu: number; readonly memoryMb: number };
type Machine = {
  readonly capacity: Amounts | null;
  readonly used: Amounts;
  readonly reason: string | null;
  readonly sealed: boolean;
  readonly lost: boolean;
};

/**
 * @param machine null if the member has never reported. A member without an engine reports only once a deployment
 * exists.
 */
function formatFreeCapacity(machine: Machine | null): string {
  if (machine === null) return "it has reported no container engine";
  const { capacity, used, reason, sealed, lost } = machine;
  if (lost) return "it is unreachable";
  if (capacity === null) return sealed ? "sealed" : (reason ?? "nothing");
  const formatFree = (resource: keyof Amounts) =>
    `${Math.round(Math.max(0, capacity[resource] - used[resource]) * 100) / 100} of ${capacity[resource]}`;
  return `${formatFree("cpu")} CPUs, ${formatFree("memoryMb")} MB`;
}

/** Each version is followed by the settings in which it differs from the previous one. */
export async function showVersions({ call }: Pick<Cluster, "call">, name: string) {
  const listed = await call("GET /api/v1/deployments/:name/versions", { params: { name } });
  const versions = listed.map((version, index) => {
    const before = listed[index + 1];
    // Changes of `replicas` are omitted below, because a rollback does not change the number of replicas.
    const changes = before && diffSpecs(before.spec, version.spec);
    return { ...version, changes: changes?.filter(({ field }) => field !== "replicas") ?? null };
  });
  const rows = versions.map(({ number, current, changedMs, by, spec, image }) => [
    current ? `${number}, runs now` : `${number}`,
    changedMs === null ? "" : new Date(changedMs).toISOString(),
    by ?? "",
    formatImage({ spec, image }),
  ]);
  const [header, ...lines] = columns([["version", "asked for", "by", "image"], ...rows]);
  const entries = versions.flatMap(({ changes }, index) => [
    lines[index],
    ...formatDiffLines(changes ?? []).map((line) => `  ${line}`),
  ]);
  const table = [header, ...entries].join("\n");
  const text = rows.length === 0 ? `No version of ${name} was healthy yet.` : table;
  return { document: { versions }, text };
}

export async function showVolumes(cluster: Cluster) {
  const names = await cluster.names();
  const volumes = await cluster.call("GET /api/v1/volumes");
  const rows = volumes.map((volume) => {
    const { deployment, id, wanted, replica } = volume;
    const usageLabel = replica === null ? "unused" : `used by ${replica}`;
    return [deployment, id, memberName(volume, names), wanted ? usageLabel : "to be deleted"];
  });
  const table = columns([["deployment", "volume", "member", ""], ...rows]).join("\n");
  return { document: { volumes }, text: rows.length === 0 ? "There are no volumes." : table };
}

export async function showStats(cluster: Cluster, name: string) {
  const names = await cluster.names();
  const path = `/api/v1/deployments/${encodeURIComponent(name)}/usage`;
  const replicas = JSON.parse(await cluster.text(path)) as readonly ReplicaUsage[];
  const rows = replicas.map((replica) => {
    const { id, used, resources, problem } = replica;
    const formatUsage = (resource: keyof Amounts) =>
      `${used?.[resource] ?? "?"} of ${resources[resource]}`;
    return [
      id,
      memberName(replica, names),
      formatUsage("cpu"),
      formatUsage("memoryMb"),
      problem ?? "",
    ];
  });
  const header = ["replica", "member", "CPUs", "memory in MB", ""];
  return { document: { replicas }, text: columns([header, ...rows]).join("\n") };
}
