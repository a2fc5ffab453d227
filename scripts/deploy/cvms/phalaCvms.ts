/** Reads the state, the file and the boot log of CVMs on Phala Cloud. */
import { z } from "zod";
import type { Address } from "../../deploymentState/deployment.ts";
import { hexSchema, type PhalaApi, toLine } from "./phalaApi.ts";
import type { Cvm } from "./provider.ts";

export type CvmReader = {
  readonly api: PhalaApi;
  /** By the CVM's id. An instance id lasts as long as the CVM's disk. */
  readonly instanceIds: Map<string, string>;
  /** A CVM may name its VMM in place of its machine. `listMachines` records the machine for each such name. */
  readonly machineNames: Map<string, string>;
};

export type NamedCvm = Cvm & { readonly name: string };

const pageSize = 100;
const bootLogLinesMax = 100;
const stoppedStatuses = ["stopped", "exited", "error", "failed"];

const infoSchema = z.object({
  name: z.string(),
  status: z.string(),
  app_id: hexSchema(20).nullable().catch(null),
  vm_uuid: z.string().nullish(),
  instance_id: hexSchema(20).nullable().catch(null),
  compose_hash: hexSchema(32).nullable().catch(null),
  in_progress: z.boolean().nullish(),
  progress: z.object({ target: z.string().nullish() }).nullish(),
  deleted_at: z.string().nullish(),
  node_info: z
    .object({ name: z.string().nullish(), device_id: hexSchema(32).nullable().catch(null) })
    .nullish(),
  gateway: z.object({ base_domain: z.string().nullish() }).nullish(),
  os: z
    .object({ os_image_hash: hexSchema(32) })
    .nullable()
    .catch(null),
  resource: z.object({ memory_in_gb: z.number(), disk_in_gb: z.number() }).nullable().catch(null),
});
const pageSchema = z.object({ items: z.array(infoSchema), pages: z.number() });

/** @throws Error while a CVM of the app is not fully described, because leaving it out could lead to a second one */
export async function listCvms(reader: CvmReader, contract: Address): Promise<readonly NamedCvm[]> {
  const own: z.infer<typeof infoSchema>[] = [];
  for (let page = 1, pageCount = 1; page <= pageCount; page += 1) {
    const path = `/cvms/paginated?page=${page}&page_size=${pageSize}`;
    const { items, pages } = await reader.api.query({ action: "list your CVMs", path }, pageSchema);
    own.push(...items.filter(({ app_id, deleted_at }) => app_id === contract && !deleted_at));
    pageCount = items.length === 0 ? 0 : pages;
  }
  return await Promise.all(own.map((info) => toCvm(reader, info)));
}

async function toCvm(
  { api, instanceIds, machineNames }: CvmReader,
  info: z.infer<typeof infoSchema>,
): Promise<NamedCvm> {
  const { name, status, vm_uuid: id, compose_hash: composeHash, node_info: node, resource } = info;
  if (!id || !composeHash || !node?.name) {
    throw new Error(
      `Phala Cloud does not report the id, the file and the machine of the CVM ${toLine(name)} yet, whose status is ${toLine(status)}: try again later, or delete that CVM if its creation has failed`,
    );
  }
  const isSettled = !(info.in_progress ?? info.progress?.target);
  const isRunning = isSettled && status === "running";
  const isStopped = isSettled && stoppedStatuses.includes(status);
  const instanceId =
    info.instance_id?.slice(2) ??
    instanceIds.get(id) ??
    (isRunning ? await fetchInstanceId(api, id) : null);
  if (instanceId !== null) instanceIds.set(id, instanceId);
  // Without its instance id a healthy member would seem to be down, and so safe to restart.
  const settledState = isRunning && instanceId !== null ? "running" : "unreachable";
  return {
    id,
    name,
    machine: machineNames.get(node.name) ?? node.name,
    ...(node.device_id === null ? {} : { device: node.device_id }),
    state: isStopped ? "stopped" : isSettled ? settledState : "changing",
    status: toLine(status),
    composeHash,
    osImageHash: info.os?.os_image_hash ?? null,
    instanceId,
    gateway: info.gateway?.base_domain || null,
    bootError: isStopped ? await fetchBootError(api, id) : null,
    ...(resource === null
      ? {}
      : { size: { memory: resource.memory_in_gb, disk: resource.disk_in_gb } }),
  };
}

export function buildCvmPath(id: string): string {
  return `/cvms/${encodeURIComponent(id.replaceAll("-", ""))}`;
}

const eventSchema = z.object({
  event: z.string().nullish(),
  event_payload: hexSchema(20).nullable().catch(null),
});
const attestationSchema = z.object({ tcb_info: z.object({ event_log: z.array(eventSchema) }) });

/** The list usually lacks the instance id. */
async function fetchInstanceId(api: PhalaApi, id: string): Promise<string | null> {
  const request = { action: `attest the CVM ${id}`, path: `${buildCvmPath(id)}/attestation` };
  const events = (await api.tryQuery(request, attestationSchema))?.tcb_info.event_log;
  return events?.find(({ event }) => event === "instance-id")?.event_payload?.slice(2) ?? null;
}

const statusesSchema = z.record(z.string(), z.object({ boot_error: z.string().nullish() }));

async function fetchBootError(api: PhalaApi, id: string): Promise<string | null> {
  const statuses = await api.tryQuery(
    {
      action: `show the status of the CVM ${id}`,
      method: "POST",
      path: "/status/batch",
      body: { vm_uuids: [id] },
    },
    statusesSchema,
  );
  return toLine(statuses?.[id]?.boot_error ?? "") || null;
}

const logsSchema = z.object({ logs: z.object({ serial: z.url() }) });

export async function fetchBootLog(api: PhalaApi, { id }: Cvm): Promise<string | null> {
  const detail = await api.tryQuery(
    { action: `show the CVM ${id}`, path: buildCvmPath(id) },
    logsSchema,
  );
  if (detail === null) return null;
  // The signed part of the query must keep its bytes.
  const { serial } = detail.logs;
  const log = await api.download(
    new URL(`${serial}${serial.includes("?") ? "&" : "?"}tail=${bootLogLinesMax}`),
  );
  return log?.trimEnd().split("\n").slice(-bootLogLinesMax).map(toLine).join("\n") || null;
}

/** The API may show these fields as empty, but then it does not measure them. */
const omittedWhenEmpty = ["bash_script", "default_gateway_domain", "pre_launch_script", "salt"];

export async function fetchFile(
  api: PhalaApi,
  { id }: Cvm,
): Promise<Readonly<Record<string, unknown>>> {
  const request = {
    action: `show the file of the CVM ${id}`,
    path: `${buildCvmPath(id)}/compose_file`,
  };
  const fields = await api.query(request, z.record(z.string(), z.unknown()));
  const omitUnset = (name: string, value: unknown) =>
    value === null || (value === "" && omittedWhenEmpty.includes(name)) ? undefined : value;
  return JSON.parse(JSON.stringify(fields, omitUnset));
}
