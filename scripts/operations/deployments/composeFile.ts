/**
 * Turns the output of `docker compose config --format json` into deployments, one for each service. Compose has already
 * substituted variables and expanded all short syntax. A key that has no equivalent here is refused with an error that
 * names it.
 */
import { z } from "zod";
import { capabilities, type deploymentSpec } from "../../../node/src/services/deployments/spec.ts";
import { UsageError } from "../../lib/command.ts";

/** The fields of a deployment that a Compose file decides, besides its image and some of its policy. */
export const composeFields: readonly string[] = [
  "replicas",
  "command",
  "entrypoint",
  "env",
  "ports",
  "egress",
  "resources",
  "writable",
  "executable",
  "volumes",
  "capabilities",
  "health",
] satisfies readonly (keyof SpecInput)[];

const unsupported = "not supported";

/** Like `z.strictObject`, but it accepts and ignores Compose's `x-` extension keys. */
function composeObject<Shape extends z.ZodRawShape>(shape: Shape) {
  const withoutExtensions = (input: unknown) =>
    input instanceof Object && !Array.isArray(input)
      ? Object.fromEntries(Object.entries(input).filter(([key]) => !key.startsWith("x-")))
      : input;
  return z.preprocess(withoutExtensions, z.strictObject(shape).partial());
}

function oneOf<const Value extends string | boolean>(...values: readonly Value[]) {
  return z.literal(values, { error: `${unsupported}, except for ${values.join(", ")}` });
}

/** Compose's output doubles each dollar sign, so that it can be read again. */
const text = z.string().transform((input) => input.replaceAll("$$", () => "$"));
const amount = z.union([z.number(), z.string().regex(/^\d+(\.\d+)?$/)]).transform(Number);
const unitMs: Readonly<Record<string, number>> = { h: 3_600_000, m: 60_000, s: 1_000, ms: 1 };
const durationMs = z
  .string()
  .regex(/^(\d+(\.\d+)?(h|ms|m|s))+$/, "expected a duration, such as 1m30s")
  .transform((input) => {
    const parts = [...input.matchAll(/([\d.]+)([a-z]+)/g)];
    return Math.round(
      parts.reduce(
        (sum, [, quantity, unit = ""]) => sum + Number(quantity) * (unitMs[unit] ?? 0),
        0,
      ),
    );
  });
const capabilityNames = z.array(
  z.string().transform((name) => name.toUpperCase().replace(/^CAP_/, "")),
);

const service = composeObject({
  image: z.string(),
  command: z.array(text).nullable(),
  entrypoint: z.array(text).min(1, "an empty one is not supported").nullable(),
  environment: z.record(z.string(), text.nullable()),
  ports: z.array(
    composeObject({
      target: z.int(),
      published: z
        .union([z.int(), z.string()])
        .refine((port) => /^\d+$/.test(`${port}`), "expected one port"),
      protocol: oneOf("tcp"),
      mode: oneOf("ingress", "host"),
    }),
  ),
  volumes: z.array(
    composeObject({
      type: oneOf("volume", "tmpfs"),
      source: z.string(),
      target: text,
      volume: composeObject({}),
    }).refine(
      ({ type, source }) => type !== "volume" || source !== undefined,
      "a volume without a name is not supported",
    ),
  ),
  tmpfs: z.array(
    text.refine(
      (path) => /^[^:]*(:exec)?$/.test(path),
      "options are not supported, except for exec",
    ),
  ),
  healthcheck: composeObject({
    test: z.array(text),
    interval: durationMs,
    timeout: durationMs,
    retries: z.int(),
    start_period: durationMs,
    disable: z.boolean(),
  }).refine(
    ({ test, disable }) => disable === true || test !== undefined,
    "expected a test: the image's own is not run",
  ),
  deploy: composeObject({
    replicas: z.int(),
    mode: oneOf("replicated"),
    placement: composeObject({}),
    resources: composeObject({ limits: composeObject({ cpus: amount, memory: amount }) }),
  }),
  scale: z.int(),
  cpus: amount,
  mem_limit: amount,
  cap_add: capabilityNames,
  cap_drop: capabilityNames,
  restart: oneOf("no", "always", "unless-stopped", "on-failure"),
  stop_grace_period: durationMs,
  depends_on: z.record(
    z.string(),
    composeObject({
      condition: oneOf("service_started", "service_healthy"),
      required: z.boolean(),
    }),
  ),
  networks: composeObject({ default: composeObject({}).nullable() }),
  network_mode: oneOf("none"),
  // These settings always apply to every replica.
  init: oneOf(true),
  read_only: oneOf(true),
  security_opt: z.array(oneOf("no-new-privileges", "no-new-privileges:true")),
});
type Service = z.output<typeof service>;

const project = composeObject({
  name: z.string(),
  services: z.record(z.string(), service),
  volumes: z.record(z.string(), composeObject({ name: z.string() }).nullable()),
  networks: composeObject({
    default: composeObject({ name: z.string(), ipam: composeObject({}) }).nullable(),
  }),
});

/**
 * @returns the services, each after the services that it depends on
 * @throws UsageError that names everything that is not supported
 */
export function parseComposeProject(content: unknown): readonly (SpecInput & { name: string })[] {
  const parsed = project.safeParse(content);
  if (!parsed.success) throw unsupportedError(parsed.error.issues.flatMap(formatIssue));
  const services = new Map(Object.entries(parsed.data.services ?? {}));
  const problems = [...findProblems(services)];
  if (problems.length > 0) throw unsupportedError(problems);
  return sortByDependencies(services).map(([name, composeService]) => ({
    name,
    ...toSpec(composeService),
  }));
}

function unsupportedError(problems: readonly string[]): UsageError {
  const heading = "nothing was changed, because this Compose file cannot run as it is written:";
  return new UsageError([heading, ...problems].join("\n  "));
}

function formatIssue(issue: z.core.$ZodIssue): readonly string[] {
  return issue.code === "unrecognized_keys"
    ? issue.keys.map((key) => `${[...issue.path, key].join(".")}: ${unsupported}`)
    : [`${issue.path.join(".")}: ${issue.message}`];
}

function* findProblems(services: ReadonlyMap<string, Service>) {
  if (services.size === 0) yield "services: expected at least one";
  const serviceByVolume = new Map<string, string>();
  for (const [name, composeService] of services) {
    if (composeService.image === undefined) yield `services.${name}.image: expected one`;
    for (const volume of listVolumes(composeService)) {
      const firstUser = serviceByVolume.get(volume.name) ?? name;
      if (firstUser !== name) {
        yield `services.${name}.volumes: sharing ${volume.name} with ${firstUser} is ${unsupported}`;
      }
      serviceByVolume.set(volume.name, firstUser);
    }
  }
}

function sortByDependencies(services: ReadonlyMap<string, Service>): readonly [string, Service][] {
  const remainingServices = new Map(services);
  const ordered: [string, Service][] = [];
  while (remainingServices.size > 0) {
    const next = [...remainingServices].find(([, { depends_on = {} }]) =>
      Object.keys(depends_on).every((name) => !remainingServices.has(name)),
    );
    if (next === undefined)
      throw unsupportedError([
        `depends_on: ${[...remainingServices.keys()].join(", ")} depend on each other`,
      ]);
    ordered.push(next);
    remainingServices.delete(next[0]);
  }
  return ordered;
}

/**
 * The spec includes optional fields only if the service needs them, so that members of older releases can still read
 * the specs that they could read before.
 */
function toSpec(input: Service): SpecInput {
  const {
    image = "",
    command,
    entrypoint,
    environment = {},
    ports = [],
    restart = "always",
  } = input;
  const { deploy, tmpfs = [], stop_grace_period: stopGraceMs } = input;
  const replicas = deploy?.replicas ?? input.scale;
  const { cpus: cpu = input.cpus, memory = input.mem_limit } = deploy?.resources?.limits ?? {};
  const volumes = listVolumes(input);
  const executable = tmpfs.flatMap((path) => /^(.*):exec$/.exec(path)?.[1] ?? []);
  const restarts = {
    no: "never",
    always: "always",
    "unless-stopped": "always",
    "on-failure": "on-failure",
  } as const;
  return {
    image,
    ...(replicas !== undefined && { replicas }),
    command: command ?? [],
    ...(entrypoint && { entrypoint }),
    // A variable without a value is one that was not set where Compose ran.
    env: Object.fromEntries(
      Object.entries(environment).filter((pair): pair is [string, string] => pair[1] !== null),
    ),
    ports: ports.map(({ target = 0, published }) => ({
      port: target,
      published: Number(published) || null,
    })),
    egress: input.network_mode !== "none",
    resources: {
      ...(cpu && { cpu }),
      ...(memory && { memoryMb: Math.ceil(memory / 2 ** 20) }),
    },
    writable: [
      ...tmpfs.filter((path) => !path.includes(":")),
      ...(input.volumes ?? []).flatMap(({ type, target = "" }) => (type === "tmpfs" ? target : [])),
    ],
    ...(executable.length > 0 && { executable }),
    ...(volumes.length > 0 && { volumes }),
    capabilities: toCapabilities(input),
    health: toHealthCheck(input),
    policy: { restart: restarts[restart], ...(stopGraceMs !== undefined && { stopGraceMs }) },
  };
}

function listVolumes({ volumes = [] }: Service) {
  return volumes.flatMap(({ type, source = "", target = "" }) =>
    type === "volume" ? { name: source, path: target } : [],
  );
}

/**
 * By default Docker grants a container every capability that a replica may have. The cluster's deployments service
 * refuses any other capability.
 */
function toCapabilities({ cap_add = [], cap_drop = [] }: Service) {
  const remaining = capabilities.filter(
    (name) => !cap_drop.includes("ALL") && !cap_drop.includes(name),
  );
  return [...new Set([...remaining, ...cap_add])] as (typeof capabilities)[number][];
}

function toHealthCheck({ healthcheck = {} }: Service): NonNullable<SpecInput["health"]> | null {
  const { test: [kind, ...words] = ["NONE"], disable, interval, timeout, retries } = healthcheck;
  const { start_period: startMs } = healthcheck;
  if (disable === true || kind === "NONE") return null;
  return {
    kind: "exec",
    command: kind === "CMD-SHELL" ? ["/bin/sh", "-c", words.join(" ")] : words,
    ...(interval && { everyMs: interval }),
    ...(timeout && { timeoutMs: timeout }),
    ...(retries && { failuresMax: retries }),
    ...(startMs !== undefined && { startMs }),
  };
}

/** The body of `POST /deploy`. The cluster's deployments service fills in the defaults. */
export type SpecInput = z.input<typeof deploymentSpec>;
