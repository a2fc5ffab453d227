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

export function writeMeasuredFile(fields: Fields, imageName: string, kmsCaKey: string): string {
  const isOldImage = /-0\.[0-5]\./.test(imageName);
  return serialize({
    ...fields,
    name: "",
    manifest_version: isOldImage ? 2 : "3",
    init_script: isOldImage ? undefined : [],
    pre_launch_script: fields.pre_launch_script || undefined,
    tproxy_enabled: fields.gateway_enabled,
    key_provider_id: fields.key_provider_id || kmsCaKey,
    port_policy: completePortPolicy(fields),
  });
}

function completePortPolicy({ port_policy: given, docker_compose_file: compose }: Fields) {
  const toEntry = (port: number) => ({ port, pp: false });
  if (given !== undefined) {
    const isAgentOpen =
      !given.restrict_mode || given.ports.some(({ port }) => port === guestAgentPort);
    return isAgentOpen ? given : { ...given, ports: [...given.ports, toEntry(guestAgentPort)] };
  }
  const published = Object.values(composeSchema.parse(parse(compose)).services)
    .flatMap(({ ports }) => ports)
    .flatMap((mapping) => /^(\d+):\d+$/.exec(mapping)?.[1] ?? [])
    .map(Number);
  const ports = [...new Set([...published, guestAgentPort])].toSorted((a, b) => a - b);
  return { restrict_mode: true, ports: ports.map(toEntry) };
}

/** @throws Refusal if an update would change a field that is fixed when a CVM is created */
export function requireFixedFields(currentFile: string, nextFile: string): void {
  const [current, next] = [JSON.parse(currentFile), JSON.parse(nextFile)];
  const changed = fixedFields.filter((name) => current[name] !== next[name]);
  if (changed.length > 0)
    throw new Refusal(400, "ERR-03-040", `A CVM cannot change its ${changed.join(", ")}`);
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
