/** The requests that the simulated Phala Cloud accepts, and its errors. Nothing here is shared with `deploy`'s client. */
import { z } from "zod";

/** An error response. Errors without a code have only a `detail`. */
export class Refusal extends Error {
  readonly status: number;
  readonly code: string | null;
  readonly values: Readonly<Record<string, string>>;
  constructor(status: number, code: string | null, message: string, values = {}) {
    super(message);
    this.status = status;
    this.code = code;
    this.values = values;
  }
}

export function toErrorResponse(error: Error, requestId: string): Response {
  const respond = (status: number, body: object) =>
    Response.json(body, { status, headers: { "x-request-id": requestId } });
  if (error instanceof z.ZodError) {
    const detail = error.issues.map(({ code, path, message }) => ({
      type: code,
      loc: ["body", ...path],
      msg: message,
    }));
    return respond(422, { detail });
  }
  if (!(error instanceof Refusal))
    return respond(error instanceof SyntaxError ? 422 : 500, { detail: error.message });
  const { status, code, message, values } = error;
  if (code === null) return respond(status, { detail: message });
  const details = Object.entries(values).map(([field, value]) => ({ field, value, message: null }));
  const response = respond(status, {
    error_code: code,
    message,
    details,
    suggestions: [],
    links: [],
    request_id: requestId,
  });
  if (code === "ERR-12-008") response.headers.set("retry-after", "1");
  return response;
}

export const apiVersions = ["2026-01-21", "2026-05-22", "2026-06-23", "2026-11-11"];

const composeBytesMax = 200 * 1_024;
const name = z.string().regex(/^[a-z][a-z0-9-]{3,61}[a-z0-9]$/i);
const hash = z.string().regex(/^[0-9a-f]{64}$/);
const address = z.string().regex(/^0x[0-9a-f]{40}$/i);
const hex = z.string().regex(/^([0-9a-f]{2})*$/);
export const appIdSchema = z.string().regex(/^[0-9a-f]{40}$/);

/** With the defaults that do not depend on the CVM. */
export const fileSchema = z.strictObject({
  manifest_version: z.union([z.number(), z.string()]).optional(),
  name: z.string().default(""),
  runner: z.literal("docker-compose").default("docker-compose"),
  docker_compose_file: z.string().refine((text) => Buffer.byteLength(text) <= composeBytesMax),
  pre_launch_script: z.string().default("echo Phala Cloud"),
  // Only the service's administrators may send scripts.
  init_script: z.tuple([]).optional(),
  allowed_envs: z.array(z.string()).default([]),
  features: z.array(z.string()).default(["kms", "tproxy-net"]),
  kms_enabled: z.boolean().default(true),
  gateway_enabled: z.boolean().default(true),
  tproxy_enabled: z.boolean().optional(),
  local_key_provider_enabled: z.boolean().default(false),
  key_provider: z.enum(["none", "kms", "local", "tpm"]).optional(),
  key_provider_id: hex.optional(),
  no_instance_id: z.boolean().default(false),
  secure_time: z.boolean().default(false),
  public_logs: z.boolean().default(true),
  public_sysinfo: z.boolean().default(true),
  public_tcbinfo: z.boolean().default(true),
  storage_fs: z.enum(["ext4", "zfs"]).default("zfs"),
  port_policy: z
    .strictObject({
      restrict_mode: z.boolean().default(false),
      ports: z.array(z.strictObject({ port: z.int(), pp: z.boolean().default(false) })),
    })
    .optional(),
  requirements: z
    .strictObject({ health_check: z.boolean(), health_status_file: z.string() })
    .partial()
    .optional(),
});

export const requestSchemas = {
  prepareCvm: z.strictObject({
    name,
    node: z.string(),
    instance_type: z.string(),
    disk_size: z.int().positive(),
    image: z.string(),
    prefer_dev: z.boolean().optional(),
    kms: z.string().toLowerCase(),
    kms_contract: address.optional(),
    listed: z.boolean().optional(),
    compose_file: fileSchema.omit({ tproxy_enabled: true }),
  }),
  commitCvm: z.strictObject({
    token: z.string(),
    app_id: appIdSchema,
    compose_hash: hash.optional(),
    kms_id: z.string().optional(),
    contract_address: address,
    deployer_address: address,
    encrypted_env: hex,
  }),
  prepareInstance: z.strictObject({
    name: name.optional(),
    node: z.string(),
    os_image: z.string().optional(),
    compose_hash: hash,
    encrypted_env: hex.optional(),
  }),
  commitInstance: z.strictObject({
    token: z.string(),
    compose_hash: hash,
    transaction_hash: z.string(),
  }),
  prepareUpdate: fileSchema.extend({ update_env_vars: z.boolean().optional() }),
  patchCvm: z
    .strictObject({
      docker_compose_file: z.string(),
      allowed_envs: z.array(z.string()),
      public_logs: z.boolean(),
      public_sysinfo: z.boolean(),
      public_tcbinfo: z.boolean(),
      compose: z.partialRecord(z.enum(["port_policy", "requirements", "secure_time"]), z.unknown()),
      encrypted_env: hex,
      image: z.string(),
    })
    .partial(),
  updateEnvironment: z.strictObject({ encrypted_env: hex }),
  listStatuses: z.strictObject({ vm_uuids: z.array(z.string()) }),
  listCvms: z.strictObject({
    page: z.coerce.number().int().min(1).default(1),
    page_size: z.coerce.number().int().min(1).max(100).default(30),
  }),
};
