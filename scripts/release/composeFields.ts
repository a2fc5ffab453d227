/**
 * The fields that Compose knows, and the kinds of their values. Compose refuses a whole file for one field that it does
 * not know, and in a CVM that file has the node's service too.
 */
import { z } from "zod";

/** Compose allows extensions, whose names begin with `x-`, beside the known fields. */
function fields(shape: z.ZodRawShape) {
  const known = z.strictObject(shape, {
    error: (issue) =>
      issue.code === "unrecognized_keys"
        ? `Compose does not know ${issue.keys.join(", ")}; check the spelling and the indentation`
        : undefined,
  });
  return z.preprocess(withoutExtensions, known);
}

function withoutExtensions(value: unknown): unknown {
  if (!isMapping(value)) return value;
  return Object.fromEntries(Object.entries(value).filter(([name]) => !name.startsWith("x-")));
}

function isMapping(value: unknown): value is object {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Optional fields of one kind. @param names separated by white space */
function optional(kind: z.ZodType, names: string): z.ZodRawShape {
  return Object.fromEntries(names.split(/\s+/).map((name) => [name, kind.optional()]));
}

/** A value with a short syntax, and a mapping as its long one. A union would not say which field is wrong. */
function shortOrLong(short: z.ZodType, long: z.ZodType) {
  return z.unknown().superRefine((value, context) => {
    const { error } = (isMapping(value) ? long : short).safeParse(value);
    for (const { path, message } of error?.issues ?? [])
      context.addIssue({ code: "custom", path, message });
  });
}

const text = z.string("expected a text; put a number or a boolean in quotes");
const number = z.union([z.number(), text], "expected a number");
const flag = z.union(
  [z.boolean(), z.string().regex(/^(?:true|false|y|n|yes|no|on|off)$/i)],
  "expected true or false",
);
const duration = text.regex(
  /^(?:0|(?:(?:\d+\.?\d*|\.\d+)(?:[nuµm]?s|[mhdw]))+)$/,
  "expected a duration with a unit, such as 1m30s",
);
const texts = z.array(text, "expected a list");
const textOrTexts = z.union(
  [text, texts],
  "expected a text, or a list of texts; put a number or a boolean in quotes",
);
const scalar = z.union([text, z.number(), z.boolean(), z.null()], "expected a single value");
const mapping = z.record(z.string(), scalar);
const pairs = shortOrLong(texts, mapping);

const hook = fields({
  ...optional(textOrTexts, "command"),
  ...optional(text, "user working_dir"),
  ...optional(flag, "privileged"),
  ...optional(pairs, "environment"),
});

const mount = fields({
  type: text,
  ...optional(text, "source target consistency"),
  ...optional(flag, "read_only"),
  bind: fields({
    ...optional(text, "propagation recursive selinux"),
    ...optional(flag, "create_host_path"),
  }).optional(),
  volume: fields({ ...optional(flag, "nocopy"), ...optional(text, "subpath") }).optional(),
  tmpfs: fields(optional(number, "size mode")).optional(),
});

const port = fields({
  ...optional(text, "name mode host_ip protocol app_protocol"),
  ...optional(number, "target published"),
});

const dependency = fields({
  condition: z.enum(["service_started", "service_healthy", "service_completed_successfully"]),
  ...optional(flag, "restart required"),
});

const limits = { ...optional(number, "cpus"), ...optional(text, "memory") };
const deploy = fields({
  ...optional(text, "mode endpoint_mode"),
  ...optional(number, "replicas"),
  ...optional(pairs, "labels"),
  // These have an effect only in a swarm.
  ...optional(z.looseObject({}), "placement update_config rollback_config"),
  resources: fields({
    limits: fields({ ...limits, ...optional(number, "pids") }).optional(),
    reservations: fields({
      ...limits,
      ...optional(z.array(z.looseObject({})), "devices generic_resources"),
    }).optional(),
  }).optional(),
  restart_policy: fields({
    ...optional(text, "condition"),
    ...optional(duration, "delay window"),
    ...optional(number, "max_attempts"),
  }).optional(),
});

const service = fields({
  ...optional(
    text,
    `cgroup cgroup_parent container_name cpuset domainname image ipc isolation platform pull_policy runtime
     stop_signal user userns_mode uts working_dir`,
  ),
  ...optional(
    number,
    `cpu_count cpu_percent cpu_period cpu_quota cpu_rt_period cpu_rt_runtime cpu_shares cpus mem_limit
     mem_reservation mem_swappiness memswap_limit oom_score_adj pids_limit scale shm_size`,
  ),
  ...optional(flag, "attach init oom_kill_disable privileged read_only stdin_open tty"),
  ...optional(texts, "cap_add cap_drop device_cgroup_rules external_links security_opt"),
  ...optional(pairs, "annotations environment labels sysctls"),
  ...optional(textOrTexts.nullable(), "command entrypoint"),
  ...optional(z.array(hook), "post_start pre_stop"),
  ...optional(
    z.unknown(),
    `blkio_config build credential_spec develop dns dns_opt dns_search env_file expose extends extra_hosts gpus
     hostname label_file links mac_address models network_mode networks profiles provider secrets storage_opt
     use_api_socket volumes_from`,
  ),
  pid: text.nullish(),
  tmpfs: textOrTexts.optional(),
  group_add: z.array(number).optional(),
  stop_grace_period: duration.optional(),
  // The engine refuses any other policy when it creates the container.
  restart: text
    .regex(
      /^(?:|no|always|unless-stopped|on-failure(?::\d+)?)$/,
      'expected "no", always, unless-stopped or on-failure',
    )
    .optional(),
  deploy: deploy.nullish(),
  depends_on: shortOrLong(texts, z.record(z.string(), dependency)).optional(),
  volumes: z.array(shortOrLong(text, mount)).optional(),
  ports: z.array(shortOrLong(number, port)).optional(),
  devices: z
    .array(shortOrLong(text, fields({ source: text, ...optional(text, "target permissions") })))
    .optional(),
  configs: z
    .array(
      shortOrLong(
        text,
        fields({ source: text, ...optional(text, "target uid gid"), ...optional(number, "mode") }),
      ),
    )
    .optional(),
  healthcheck: fields({
    ...optional(textOrTexts, "test"),
    ...optional(duration, "interval timeout start_period start_interval"),
    ...optional(number, "retries"),
    ...optional(flag, "disable"),
  }).optional(),
  logging: fields({ ...optional(text, "driver"), ...optional(mapping, "options") }).optional(),
  ulimits: z
    .record(z.string(), shortOrLong(number, fields({ soft: number, hard: number })))
    .optional(),
});

const volume = fields({
  ...optional(text, "name driver"),
  ...optional(mapping, "driver_opts"),
  ...optional(pairs, "labels"),
  ...optional(shortOrLong(flag, fields(optional(text, "name"))), "external"),
});

function byName(kind: z.ZodType) {
  return z.record(z.string().regex(/^[\w.-]+$/), kind, {
    error: "expected a name of letters, digits, dots, hyphens and underscores",
  });
}

const composeFile = fields({
  services: byName(service),
  volumes: byName(volume.nullable()).optional(),
  configs: byName(z.unknown()).optional(),
  ...optional(z.unknown(), "include models name networks secrets version"),
});

/** Lists the fields for which Compose would refuse the file. */
export function findFieldProblems(file: unknown): readonly string[] {
  const { error } = composeFile.safeParse(file);
  return error === undefined ? [] : describeIssues(error);
}

export function describeIssues({ issues }: z.ZodError): readonly string[] {
  return issues.map(({ path, message }) => [path.join("."), message].filter(Boolean).join(": "));
}

/** The other services that a service names, each with the field that does. */
export function listReferences(
  service: Readonly<Record<string, unknown>>,
): readonly (readonly [field: string, name: string])[] {
  const { depends_on: needed } = service;
  const names: string[] = Array.isArray(needed) ? needed : Object.keys(Object(needed));
  return [
    ...names.map((name) => ["depends_on", name] as const),
    ...["pid", "ipc", "network_mode"].flatMap((field) => {
      const [, name] = /^service:(.*)/.exec(`${service[field]}`) ?? [];
      return name === undefined ? [] : [[field, name] as const];
    }),
  ];
}
