/** The desired state of a deployment, as its owner declares it. */
import { posix } from "node:path";
import { z } from "../../framework/service.ts";
import { sealedSchema } from "../../services/sealedEnv.ts";
import { address } from "../../services/signed.ts";
import { fileSchema, filesMax, findFileProblems } from "./files.ts";

const expectedName = "expected a name of at most 40 small letters, digits and hyphens, such as web";
export const deploymentName = z
  .string({ error: expectedName })
  .regex(/^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$/, expectedName)
  .refine((name) => name !== "env-key", "expected another name: that is a route of its own");
const port = z.int().min(1).max(65_535);
const folder = z
  .string()
  .max(4_096)
  .regex(
    /^\/(?!(proc|sys|dev|run\/dstack-cluster)(\/|$))[^\0/][^\0]*$/,
    "expected a folder below the root, such as /var/cache",
  );
const volumeName = z
  .string()
  .regex(/^[a-zA-Z0-9][\w.-]{0,39}$/, "expected at most 40 letters, digits and _.-, such as data");
/** A URL's path, with characters that a request line can hold. */
const urlPath = z
  .string()
  .max(4_096)
  .regex(/^\/[\x21-\x7e]*$/, "expected a path without spaces, such as /health");
const hostName = z
  .string()
  .regex(/^[\w.-]{1,253}(:\d{1,5})?$/, "expected a host's name, such as shop.example");
const composeName = z
  .string()
  .regex(/^\w[\w.-]{0,62}$/, "expected at most 63 letters, digits and _.-, such as db");
/** The Compose project and service that a deployment was made from. */
export const projectSchema = z.strictObject({ name: composeName, service: composeName });
export type Project = z.output<typeof projectSchema>;
const textWithoutNul = z.string().regex(/^[^\0]*$/, "expected no NUL");
const boundedList = <Item extends z.ZodType>(item: Item, limit = 64) => z.array(item).max(limit);

/**
 * Linux capabilities for programs that start as root and then switch to another user. None of them has any effect
 * outside the container.
 */
export const capabilities = [
  "CHOWN",
  "DAC_OVERRIDE",
  "FOWNER",
  "KILL",
  "NET_BIND_SERVICE",
  "SETGID",
  "SETUID",
] as const;

const healthTiming = {
  everyMs: z.int().min(100).max(3_600_000).default(5_000),
  timeoutMs: z.int().min(100).max(60_000).default(2_000),
  /** After this many consecutive failures, the replica is unhealthy and is restarted. */
  failuresMax: z.int().min(1).max(100).default(3),
  /** Failures within this time after the start do not count. */
  startMs: z.int().min(0).max(3_600_000).default(30_000),
};
const health = z.discriminatedUnion("kind", [
  /** `GET` has to return a status from 200 to 399. */
  z.strictObject({
    kind: z.literal("http"),
    port,
    path: urlPath.default("/"),
    /** The `Host` header, for a server that responds only to its own host name. */
    host: hostName.optional(),
    ...healthTiming,
  }),
  z.strictObject({ kind: z.literal("tcp"), port, ...healthTiming }),
  /** A command inside the container, which has to exit with 0. */
  z.strictObject({
    kind: z.literal("exec"),
    command: boundedList(textWithoutNul).min(1),
    ...healthTiming,
  }),
  /** The image's own HEALTHCHECK. Times that are left out are the image's. */
  z.strictObject({
    kind: z.literal("image"),
    everyMs: healthTiming.everyMs.unwrap().optional(),
    timeoutMs: healthTiming.timeoutMs.unwrap().optional(),
    failuresMax: healthTiming.failuresMax.unwrap().optional(),
    startMs: healthTiming.startMs.unwrap().optional(),
  }),
]);
export type DeclaredHealth = z.output<typeof health>;
/** A check whose command or port and times are all known. */
export type Health = Exclude<DeclaredHealth, { kind: "image" }>;

/** Each variable costs the leader some time in every reconciliation. */
const variablesMax = 500;
/** Limited because engines include each container's whole command in every container list. */
const commandBytesMax = 32_768;
/** The size limit for the whole spec, so that many deployments fit into one log entry. */
const specBytesMax = 131_072;

/** Engines mount their own files there, so these cannot be folders. */
const engineFiles = ["/etc/hosts", "/etc/hostname", "/etc/resolv.conf"];
const expectedImage = "expected an image, such as nginx@sha256:… or nginx:1.29";

/**
 * Defines a replica's container. If the template changes, the containers are replaced.
 *
 * A field that a new release adds must be optional and have no default. Deployments without the field then keep their
 * stored bytes and their `templateHash`, and members of the previous release can still read them.
 */
const template = {
  image: z
    .string({ error: expectedImage })
    .max(512)
    .regex(
      /^(sha256:[0-9a-f]{64}|[a-z0-9][\w.-]*(:\d{1,5}(?=\/))?(\/[a-z0-9][\w.-]*)*(:\w[\w.-]{0,127})?(@sha256:[0-9a-f]{64})?)$/,
      expectedImage,
    ),
  /** Replaces the image's own command, which its entrypoint gets as arguments. */
  command: boundedList(textWithoutNul.max(16_384)).default([]),
  /**
   * Replaces the image's entrypoint, which also drops the image's command. If empty, the image's own entrypoint is
   * used.
   */
  entrypoint: boundedList(textWithoutNul.max(16_384)).optional(),
  env: z
    .record(
      z.string().regex(/^[^=\0]+$/, "expected a name without = and NUL"),
      textWithoutNul.max(65_536),
    )
    .refine((env) => Object.keys(env).length <= variablesMax, `expected at most ${variablesMax}`)
    .default({}),
  /** More variables, which only members can read. They take precedence over `env`. */
  sealedEnv: sealedSchema("run --secret").nullable().default(null),
  /** The variables of a Compose file, sealed. They are apart from `sealedEnv`, which outlives a change of the file. */
  sealedComposeEnv: sealedSchema("run --file").optional(),
  /** A replica without ports has no network. `published` is the port on the member; null picks any free port. */
  ports: boundedList(
    z.strictObject({ port, published: port.nullable().default(null) }),
    16,
  ).default([]),
  /** Whether the replica may open outbound connections. */
  egress: z.boolean().default(false),
  /**
   * The deployments that the replica connects to. In the container, `NAME.cluster` resolves to the front ports of the
   * replica's member.
   */
  uses: boundedList(deploymentName, 16).optional(),
  resources: z
    .strictObject({
      cpu: z.number().min(0.01).max(1_024).default(0.5),
      memoryMb: z.int().min(6).max(16_777_216).default(256),
    })
    .prefault({}),
  /**
   * Folders that the container may write to. They are in memory, count towards its memory limit, and are lost with the
   * container.
   */
  writable: boundedList(folder).default([]),
  /** Like `writable`, but programs and libraries in them may be run. It may name `/tmp`. */
  executable: boundedList(folder).optional(),
  /** Folders on the member's disk that outlive the container. A replica with volumes stays on that member. */
  volumes: boundedList(
    z.strictObject({ name: volumeName, path: folder, readOnly: z.boolean().optional() }),
    8,
  ).optional(),
  capabilities: boundedList(z.enum(capabilities)).default([]),
  health: health.nullable().default(null),
  /** Another project's service cannot take over the deployment, or the volumes that it leaves. */
  project: projectSchema.optional(),
  /** If set, the replicas join their project's network, where its other services reach them under these names. */
  hostNames: boundedList(composeName, 16).min(1).optional(),
  /** Ports that the project's services may connect to, if the member cannot see on which ports a replica listens. */
  expose: boundedList(port).optional(),
  files: boundedList(fileSchema, filesMax).optional(),
  /** Replaces the image's user: a name or a number, optionally with `:GROUP`. */
  user: z
    .string()
    .regex(/^\w[\w.-]{0,31}(:\w[\w.-]{0,31})?$/, "expected a user, such as node or 1000:1000")
    .optional(),
  workingDir: z
    .string()
    .max(4_096)
    .regex(/^\/[^\0]*$/, "expected an absolute path, such as /app")
    .optional(),
  /** The name that the container sees as its own. */
  hostname: composeName.optional(),
  stopSignal: z
    .string()
    .regex(/^SIG[A-Z][A-Z0-9+-]{1,10}$/, "expected a signal, such as SIGINT")
    .optional(),
  /** Keeps standard input open, for programs that exit when it ends. */
  stdinOpen: z.boolean().optional(),
  /** The size of /dev/shm, which counts towards the memory limit; 64 if it is absent. */
  shmMb: z.int().min(1).max(16_777_216).optional(),
  /**
   * Lets the container write anywhere, as under Docker. What it writes goes to the member's disk, also in `/tmp` and in
   * the image's VOLUME folders, and is lost with the container.
   */
  writableRoot: z.boolean().optional(),
  /** Lets the replicas use the store as a workload, whose name covers this whole template. */
  login: z.boolean().optional(),
};
export const templateSchema = z.object(template);
export type Template = z.output<typeof templateSchema>;

const fields = z.strictObject({
  replicas: z.int().min(0).max(100).default(1),
  ...template,
  /** Every member listens at `at`, and passes connections to `port` of a healthy replica. */
  front: boundedList(z.strictObject({ port, at: port }), 16).optional(),
  /** A login for the image's registry, which only members can read. Changing it does not replace any replicas. */
  registryAuth: sealedSchema("run --registry-auth").nullable().default(null),
  constraints: z
    .strictObject({
      /** Restricts the deployment to the members with these wallets. If empty, any member may run it. */
      members: boundedList(address).default([]),
    })
    .prefault({}),
  /**
   * Replicas are placed on different members where possible. With `require`, a replica waits instead of sharing a
   * member.
   */
  spread: z.enum(["prefer", "require"]).default("prefer"),
  update: z
    .strictObject({
      /**
       * How many replicas may be unavailable during an update. If null, this is 0 while there is room for a
       * replacement, and otherwise 1.
       */
      maxUnavailable: z.int().min(0).max(100).nullable().default(null),
    })
    .prefault({}),
  policy: z
    .strictObject({
      /**
       * Never run two replicas at the same time, whatever fails. A replacement waits until the previous replica has
       * certainly stopped.
       */
      atMostOnce: z.boolean().default(false),
      /**
       * A member stops its replica after being disconnected from the cluster for this long. If null, the replica keeps
       * running, except that an `atMostOnce` replica is stopped after 30 s.
       */
      stopAfterDisconnectMs: z.int().min(5_000).max(86_400_000).nullable().default(null),
      restart: z.enum(["always", "on-failure", "never"]).default("always"),
      /** The time from SIGTERM to SIGKILL; 10 s if it is absent. A member that is cut off does not wait. */
      stopGraceMs: z.int().min(0).max(600_000).optional(),
    })
    .prefault({}),
});
/**
 * The specification as it is stored, which may have been written under fewer checks. The checks below apply only to new
 * requests, so that deployments of older releases stay readable.
 */
export const storedSpec = fields;
export type DeploymentSpec = z.output<typeof storedSpec>;

const variables = fields.shape.env.unwrap();
const requestSchema = fields.extend({
  env: z
    .preprocess((input: z.input<typeof variables>, { addIssue }) => {
      // `z.record` would silently drop a key named `__proto__`.
      const hasProtoKey = input instanceof Object && Object.hasOwn(input, "__proto__");
      if (hasProtoKey) addIssue("expected variables with other names than __proto__");
      return input;
    }, variables)
    .default({}),
});

const jsonBytes = (value: unknown): number => Buffer.byteLength(JSON.stringify(value));

/** Adds an issue for combinations that can never work, even if each part is valid. */
function checkCombinations(spec: DeploymentSpec, { addIssue }: z.RefinementCtx): void {
  const { replicas, policy, ports, health, command, entrypoint = [] } = spec;
  const refuse = (path: string, message: string) =>
    addIssue({ code: "custom", path: path === "" ? [] : path.split("."), message });
  const requireAtMost = (limit: number, path: string, bytes: number) => {
    if (bytes > limit) refuse(path, `expected at most ${limit} bytes of JSON in all, got ${bytes}`);
  };
  requireAtMost(commandBytesMax, "command", jsonBytes([...entrypoint, ...command]));
  requireAtMost(specBytesMax, "", jsonBytes(spec));
  if (policy.atMostOnce && replicas > 1) {
    refuse("replicas", "expected at most 1 with policy.atMostOnce");
  }
  const { writable, executable = [], volumes = [] } = spec;
  const volumePaths = volumes.map(({ path }) => path);
  for (const [field, folders] of Object.entries({ writable, executable, volumes: volumePaths })) {
    if (folders.some((path) => posix.normalize(path) !== path)) {
      // Engines normalize such paths, so they could lead to a folder that is forbidden for workloads.
      refuse(field, "expected folders without //, /./ and /../");
    }
    const file = folders.find((path) => engineFiles.includes(path));
    if (file !== undefined) refuse(field, `expected folders: ${file} is a file`);
  }
  for (const problem of findVolumeProblems(spec)) refuse("volumes", problem);
  if (spec.login === true && volumes.length > 0) {
    refuse(
      "login",
      "expected no volumes with it: another version of the deployment could read them, or put code into them",
    );
  }
  const { files = [] } = spec;
  const writablePaths = [...writable, ...executable, ...volumePaths].map((path) =>
    posix.resolve("/", path),
  );
  for (const problem of findFileProblems(files, writablePaths)) refuse("files", problem);
  if (spec.hostNames !== undefined && spec.project === undefined)
    refuse("hostNames", "expected `project` too: only the services of a project see these names");
  const published = ports.flatMap((portEntry) => portEntry.published ?? []);
  const containerPorts = ports.map((portEntry) => portEntry.port);
  if (
    new Set(published).size < published.length ||
    new Set(containerPorts).size < containerPorts.length
  ) {
    refuse("ports", "expected each port once");
  }
  const { front = [] } = spec;
  if (new Set(front.map(({ at }) => at)).size < front.length)
    refuse("front", "expected each `at` once");
  if (front.some((portEntry) => !containerPorts.includes(portEntry.port)))
    refuse("front", "expected each `port` among the ports");
  if (health !== null && "port" in health && !containerPorts.includes(health.port)) {
    refuse("health.port", "expected one of the ports");
  }
}

function* findVolumeProblems({ volumes = [], writable, executable = [], update }: DeploymentSpec) {
  const toAbsolutePath = (path: string) => posix.resolve("/", path);
  const paths = volumes.map(({ path }) => toAbsolutePath(path));
  const names = volumes.map(({ name }) => name);
  if (new Set(names).size < names.length || new Set(paths).size < paths.length) {
    yield "expected each name and each path once";
  }
  const conflictingPath = [...writable, ...executable].find((path) =>
    paths.includes(toAbsolutePath(path)),
  );
  if (conflictingPath !== undefined)
    yield `expected ${conflictingPath} either in memory or on a volume`;
  if (volumes.length > 0 && update.maxUnavailable === 0) {
    yield "expected update.maxUnavailable above 0: a replica ends before the next one gets its volumes";
  }
}

export const deploymentSpec = requestSchema.superRefine(checkCombinations);
export const namedSpec = requestSchema
  .extend({ name: deploymentName })
  .superRefine(checkCombinations);
/**
 * For `POST /deploy`. Combinations of fields are not checked here, because the fields are merged with the existing
 * deployment first.
 */
export const shortSpec = requestSchema.extend({ name: deploymentName.optional() });

/** Nested objects that are merged field by field, so that a client can set a single field in them. */
export const groups = ["resources", "constraints", "update", "policy"] as const;
type SpecInput = z.input<typeof deploymentSpec>;

/** Merges the client's fields over the existing spec. `existing` is undefined for a new deployment. */
export function mergeFields(
  existing: DeploymentSpec | undefined,
  input: Partial<SpecInput>,
): Partial<SpecInput> {
  const merged = groups.map((group) => [group, { ...existing?.[group], ...input[group] }]);
  return { ...existing, ...input, ...Object.fromEntries(merged) };
}

/** Whether the spec holds anything that is sealed to the cluster's key. */
export function hasSealedValues(spec: DeploymentSpec): boolean {
  const { registryAuth, files = [] } = spec;
  return (
    hasSealedVariables(spec) || registryAuth !== null || files.some(({ kind }) => kind === "secret")
  );
}

export function hasSealedVariables({ sealedEnv, sealedComposeEnv }: Template): boolean {
  return sealedEnv !== null || sealedComposeEnv !== undefined;
}

/** Whether two templates are equal, and so produce the same containers. */
export function sameTemplate(a: Template, b: Template): boolean {
  return JSON.stringify(templateSchema.parse(a)) === JSON.stringify(templateSchema.parse(b));
}
