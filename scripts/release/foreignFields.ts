/** Finds the fields of an app-compose.json that no release has. dstack runs some of them as root. */
import { findChangedFields } from "./providerFile.ts";

type Fields = Readonly<Record<string, unknown>>;

/** The fields that `app-compose` writes with values that are checked elsewhere, or are up to the cluster. */
const freeFields = [
  ...["manifest_version", "name", "docker_compose_file", "allowed_envs", "gateway_enabled"],
  ...["public_logs", "public_sysinfo", "public_tcbinfo", "no_instance_id", "secure_time"],
  ...["port_policy", "requirements"],
];

const fixedValues: Fields = {
  runner: "docker-compose",
  kms_enabled: true,
  local_key_provider_enabled: false,
  key_provider: "kms",
  key_provider_id: "",
};

/** @returns one sentence for each field, unless a provider may give it that value */
export function findForeignFields(fields: Fields): readonly string[] {
  const free = Object.entries(fields).filter(([name]) => freeFields.includes(name));
  const fixed = Object.entries(fixedValues).filter(([name]) => (fields[name] ?? null) !== null);
  return findChangedFields(fields, Object.fromEntries([...free, ...fixed])).map(describeField);
}

function describeField(name: string): string {
  if (name.endsWith("_script"))
    return `${name} runs as root beside the cluster's keys: expected no script`;
  if (name === "key_provider_id") return `${name} chooses the KMS: expected its CA key, or none`;
  return Object.hasOwn(fixedValues, name)
    ? `${name} chooses the code or the keys: expected ${fixedValues[name]}`
    : `${name} is a field that no release sets, so its effect was not checked: expected none`;
}
