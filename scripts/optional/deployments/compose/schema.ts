/**
 * The keys that `run` reads in the output of `docker compose config --format json`. Compose has already substituted
 * variables and expanded all short syntax. The schema drops every other key, and `otherKeys.ts` decides about those.
 */
import { z } from "zod";

function optionalKeys<Shape extends z.ZodRawShape>(shape: Shape) {
  return z.object(shape).partial();
}

function byName<Shape extends z.ZodRawShape>(shape: Shape) {
  return z.record(z.string(), optionalKeys(shape).nullable());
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
/** Compose prints a file's mode as a number, and from version 2.34 as a text in octal. */
const fileMode = z.union([z.int(), z.string().transform((octal) => Number.parseInt(octal, 8))]);
const fileReferences = z.array(
  z.object({ source: z.string(), target: text.optional(), mode: fileMode.optional() }),
);
const conditions = [
  "service_started",
  "service_healthy",
  "service_completed_successfully",
] as const;
export type Condition = (typeof conditions)[number];

const service = optionalKeys({
  image: z.string(),
  build: z.unknown(),
  platform: z.string(),
  command: z.array(text).nullable(),
  entrypoint: z.array(text).nullable(),
  environment: z.record(z.string(), text.nullable()),
  user: z.string(),
  working_dir: text,
  hostname: z.string(),
  container_name: z.string(),
  links: z.array(z.string()),
  expose: z.array(z.union([z.string(), z.int()]).transform(String)),
  ports: z.array(
    optionalKeys({
      target: z.int(),
      published: z.union([z.string(), z.int()]).transform(String),
      host_ip: z.string(),
      protocol: z.string(),
      mode: z.string(),
    }),
  ),
  volumes: z.array(
    z.object({
      type: z.string(),
      source: text.optional(),
      target: text,
      read_only: z.boolean().optional(),
      bind: optionalKeys({ create_host_path: z.boolean() }).optional(),
      volume: optionalKeys({}).optional(),
    }),
  ),
  tmpfs: z.array(text),
  configs: fileReferences,
  secrets: fileReferences,
  healthcheck: optionalKeys({
    test: z.array(text),
    interval: durationMs,
    timeout: durationMs,
    retries: z.int(),
    start_period: durationMs,
    disable: z.boolean(),
  }),
  deploy: optionalKeys({
    replicas: z.int(),
    mode: z.string(),
    resources: optionalKeys({
      limits: optionalKeys({ cpus: amount, memory: amount }),
      reservations: optionalKeys({}),
    }),
    restart_policy: optionalKeys({ condition: z.string(), max_attempts: z.int() }),
  }),
  scale: z.int(),
  cpus: amount,
  mem_limit: amount,
  shm_size: amount,
  cap_add: capabilityNames,
  cap_drop: capabilityNames,
  restart: z.string(),
  stop_grace_period: durationMs,
  stop_signal: z.string(),
  depends_on: z.record(
    z.string(),
    optionalKeys({ condition: z.enum(conditions), required: z.boolean(), restart: z.boolean() }),
  ),
  networks: byName({ aliases: z.array(z.string()) }),
  network_mode: z.string(),
  init: z.boolean(),
  stdin_open: z.boolean(),
  tty: z.boolean(),
  read_only: z.boolean(),
  security_opt: z.array(z.string()),
});
export type Service = z.output<typeof service>;

const fileSources = byName({
  name: z.string(),
  file: text,
  content: text,
  environment: z.string(),
});

export const composeFile = optionalKeys({
  name: z.string(),
  services: z.record(z.string(), service),
  volumes: byName({ name: z.string(), driver: z.string() }),
  networks: byName({ name: z.string(), internal: z.boolean() }),
  configs: fileSources,
  secrets: fileSources,
});
export type ComposeFile = z.output<typeof composeFile>;

/** Collects what the user has to know about one service. */
export type Findings = {
  /** @param reason the cause, and what to do */
  refuse(key: string, reason: string): void;
  /** Services with the same note share one line. */
  note(text: string): void;
};
