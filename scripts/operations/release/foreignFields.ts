/** Finds the fields of an app-compose.json that no release has. dstack runs some of them as root. */
import { findChangedFields } from "./providerFile.ts";

type Fields = Readonly<Record<string, unknown>>;

/** The fields that `app-compose` writes. */
const releaseFields = [
  ...["manifest_version", "name", "runner", "docker_compose_file", "allowed_envs"],
  ...["kms_enabled", "gateway_enabled", "local_key_provider_enabled", "key_provider_id"],
  ...["public_logs", "public_sysinfo", "public_tcbinfo", "no_instance_id", "secure_time"],
  ...["port_policy", "requirements"],
];

/** @returns one sentence for each field, unless a provider may give it that value */
export function findForeignFields(fields: Fields): readonly string[] {
  const known = Object.entries(fields).filter(([name]) => releaseFields.includes(name));
  return findChangedFields(fields, Object.fromEntries(known)).map((name) =>
    name.endsWith("_script")
      ? `${name} runs as root beside the cluster's keys: expected no script`
      : `${name} is a field that no release sets, so its effect was not checked: expected none`,
  );
}
