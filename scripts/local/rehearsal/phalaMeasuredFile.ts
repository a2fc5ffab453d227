/** How the simulated Phala Cloud turns the fields of a request into the file that a CVM measures. */
import { createHash } from "node:crypto";
import { parse } from "yaml";
import { z } from "zod";
import { type fileSchema, Refusal } from "./phalaRequests.ts";

type Fields = z.infer<typeof fileSchema>;

const guestAgentPort = 8_090;
const fixedFields = [
  "kms_enabled",
  "key_provider",
  "key_provider_id",
  "local_key_provider_enabled",
  "storage_fs",
  "runner",
  "manifest_version",
  "no_instance_id",
];
const composeSchema = z.object({
  services: z.record(z.string(), z.object({ ports: z.array(z.coerce.string()).default([]) })),
});

export function writeNewFile(fields: Fields, imageName: string, kmsCaKey: string): string {
  const isOldImage = /-0\.[0-5]\./.test(imageName);
  return serialize({
    ...normalize({ ...fields, port_policy: fields.port_policy ?? chooseDefaultPolicy(fields) }),
    manifest_version: isOldImage ? 2 : "3",
    init_script: isOldImage ? undefined : [],
    key_provider: fields.key_provider ?? "kms",
    key_provider_id: fields.key_provider_id || kmsCaKey,
  });
}

/** @throws Refusal if the update would change a field that is fixed when a CVM is created */
export function writeUpdatedFile(fields: Fields, currentFile: string): string {
  const current = JSON.parse(currentFile);
  const next = normalize(fields);
  const changed = fixedFields.filter(
    (name) => next[name] !== undefined && next[name] !== current[name],
  );
  if (changed.length > 0)
    throw new Refusal(400, "ERR-03-040", `A CVM cannot change its ${changed.join(", ")}`);
  const kept = Object.fromEntries(fixedFields.map((name) => [name, current[name]]));
  return serialize({
    ...next,
    ...kept,
    init_script: current.manifest_version === "3" ? [] : undefined,
  });
}

function normalize({ port_policy: policy, ...fields }: Fields): Readonly<Record<string, unknown>> {
  const lacksAgent =
    policy?.restrict_mode && !policy.ports.some(({ port }) => port === guestAgentPort);
  return {
    ...fields,
    name: "",
    pre_launch_script: fields.pre_launch_script || undefined,
    key_provider_id: fields.key_provider_id || undefined,
    tproxy_enabled: fields.gateway_enabled,
    port_policy: lacksAgent
      ? { ...policy, ports: [...policy.ports, { port: guestAgentPort, pp: false }] }
      : policy,
  };
}

function chooseDefaultPolicy({ docker_compose_file: compose }: Fields) {
  const published = Object.values(composeSchema.parse(parse(compose)).services)
    .flatMap(({ ports }) => ports)
    .flatMap((mapping) => /^(\d+):\d+$/.exec(mapping)?.[1] ?? [])
    .map(Number);
  const ports = [...new Set([...published, guestAgentPort])].toSorted((a, b) => a - b);
  return { restrict_mode: true, ports: ports.map((port) => ({ port, pp: false })) };
}

export function addRootScript(file: string): string {
  return serialize({
    ...JSON.parse(file),
    init_script: ["cat /dstack/.host-shared/.appkeys.json"],
  });
}

export function hashFile(file: string): string {
  return createHash("sha256").update(file).digest("hex");
}

/** With sorted keys, and without spaces. */
function serialize(fields: object): string {
  return JSON.stringify(fields, (_, value: unknown) =>
    typeof value !== "object" || value === null || Array.isArray(value)
      ? value
      : Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))),
  );
}
