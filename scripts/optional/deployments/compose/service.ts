/** Turns one Compose service into a deployment's settings. Where the file is silent, Compose's default holds. */
import { hash } from "node:crypto";
import type { z } from "zod";
import {
  capabilities,
  type deploymentSpec,
  projectSchema,
} from "../../../../node/src/optional/deployments/spec.ts";
import { readMounts } from "./mounts.ts";
import { readNetwork } from "./network.ts";
import { needsPrivileges } from "./otherKeys.ts";
import type { ComposeFile, Findings, Service } from "./schema.ts";

/** The body of `POST /deploy`. The cluster's deployments service fills in the defaults. */
export type SpecInput = z.input<typeof deploymentSpec>;

/** The fields of a deployment that a Compose file decides, besides its image and some of its policy. */
export const composeFields: readonly string[] = [
  "replicas",
  "command",
  "entrypoint",
  "env",
  "sealedComposeEnv",
  "ports",
  "egress",
  "resources",
  "writable",
  "executable",
  "volumes",
  "capabilities",
  "health",
  "project",
  "hostNames",
  "expose",
  "files",
  "user",
  "workingDir",
  "hostname",
  "stopSignal",
  "shmMb",
  "stdinOpen",
  "writableRoot",
] satisfies readonly (keyof SpecInput)[];

const toMegabytes = (bytes: number): number => Math.ceil(bytes / 2 ** 20);

/** @returns `secretFiles`: the contents that have to be sealed, by path */
export function readService(file: ComposeFile, name: string, service: Service, findings: Findings) {
  refuseOtherValues(service, findings);
  const { environment = {}, deploy, stop_signal: signal, stop_grace_period: stopGraceMs } = service;
  const replicas = deploy?.replicas ?? service.scale;
  const { cpus: cpu = service.cpus, memory = service.mem_limit } = deploy?.resources?.limits ?? {};
  const { volumes, writable, executable, files, secretFiles } = readMounts(
    file,
    name,
    service,
    findings,
  );
  const settings: Omit<SpecInput, "image"> = {
    ...(file.name !== undefined && {
      project: { name: toProjectName(file.name), service: name },
    }),
    ...(replicas !== undefined && { replicas }),
    ...readCommand(service, findings),
    // A variable without a value is one that was not set where Compose ran.
    env: Object.fromEntries(
      Object.entries(environment).filter((pair): pair is [string, string] => pair[1] !== null),
    ),
    ...readNetwork(file, name, service, findings),
    resources: {
      ...(cpu && { cpu }),
      ...(memory && { memoryMb: toMegabytes(memory) }),
    },
    writable,
    ...(executable.length > 0 && { executable }),
    ...(volumes.length > 0 && { volumes }),
    ...(files.length > 0 && { files }),
    ...(service.read_only !== true && { writableRoot: true }),
    ...(service.stdin_open && { stdinOpen: true }),
    ...(service.user && { user: service.user }),
    ...(service.working_dir && { workingDir: service.working_dir }),
    ...(service.hostname && { hostname: service.hostname }),
    ...(service.shm_size && { shmMb: toMegabytes(service.shm_size) }),
    ...(signal && { stopSignal: signal.toUpperCase().replace(/^(SIG)?/, "SIG") }),
    capabilities: readCapabilities(service, findings),
    health: readHealthCheck(service),
    policy: {
      restart: readRestart(service, findings),
      ...(stopGraceMs !== undefined && { stopGraceMs }),
    },
  };
  return { settings, secretFiles };
}

/** Version 0.2.0 took any name. One that members would refuse, such as a very long one, is made to fit. */
function toProjectName(name: string): string {
  if (projectSchema.shape.name.safeParse(name).success) return name;
  return `${name.replace(/\W/g, "_").slice(0, 54)}_${hash("sha256", name).slice(0, 8)}`;
}

/** Some keys are taken only with the value that holds for every replica anyway. */
function refuseOtherValues(service: Service, findings: Findings): void {
  const { platform = "linux", security_opt: securityOptions = [], deploy } = service;
  if (!/^linux(\/|$)/.test(platform)) {
    findings.refuse("platform", `members run only Linux images, not ${platform}`);
  }
  for (const option of securityOptions) {
    if (/^no-new-privileges([:=]true)?$/.test(option)) continue;
    findings.refuse("security_opt", `with ${option}, ${needsPrivileges}`);
  }
  if (deploy?.mode !== undefined && deploy.mode !== "replicated") {
    findings.refuse("deploy.mode", "expected replicated, with a number in deploy.replicas");
  }
  if (service.tty === true) findings.note("There is no terminal, despite `tty`");
  if (service.init === false) {
    findings.refuse("init", "every replica runs under Docker's init process. Remove it");
  }
}

function readCommand({ entrypoint, command }: Service, findings: Findings) {
  if (entrypoint?.length !== 0)
    return { command: command ?? [], ...(entrypoint && { entrypoint }) };
  // An empty entrypoint drops the image's own, so the command is all that runs.
  if (!command?.length) findings.refuse("entrypoint", "expected a `command` with an empty one");
  return { command: [], entrypoint: command ?? [] };
}

/** By default Docker grants a container every capability that a replica may have. */
function readCapabilities({ cap_add = [], cap_drop = [] }: Service, findings: Findings) {
  const others = cap_add.filter((name) => !capabilities.some((allowed) => allowed === name));
  if (others.length > 0)
    findings.refuse("cap_add", `with ${others.join(", ")}, ${needsPrivileges}`);
  return capabilities.filter(
    (name) => cap_add.includes(name) || !(cap_drop.includes("ALL") || cap_drop.includes(name)),
  );
}

const dockerHealthTiming = { everyMs: 30_000, timeoutMs: 30_000, failuresMax: 3, startMs: 0 };

function readHealthCheck({ healthcheck = {} }: Service): NonNullable<SpecInput["health"]> | null {
  const { test: [kind, ...words] = [], disable, interval, timeout, retries } = healthcheck;
  const { start_period: startMs } = healthcheck;
  if (disable === true || kind === "NONE") return null;
  // For Docker, a time of 0 means that it is not set.
  const timing = {
    ...(interval && { everyMs: interval }),
    ...(timeout && { timeoutMs: timeout }),
    ...(retries && { failuresMax: retries }),
    ...(startMs && { startMs }),
  };
  if (kind === undefined) return { kind: "image", ...timing };
  const command = kind === "CMD-SHELL" ? ["/bin/sh", "-c", words.join(" ")] : words;
  return { kind: "exec", command, ...dockerHealthTiming, ...timing };
}

type Restart = "always" | "on-failure" | "never";
/** The values of `restart`, and of `deploy.restart_policy.condition`. */
const restarts = new Map<string, Restart>([
  ["no", "never"],
  ["none", "never"],
  ["always", "always"],
  ["any", "always"],
  ["unless-stopped", "always"],
  ["on-failure", "on-failure"],
]);

function readRestart({ restart = "no", deploy }: Service, findings: Findings): Restart {
  const { condition = restart, max_attempts: attemptsMax } = deploy?.restart_policy ?? {};
  const [when = "", limit = attemptsMax] = condition.split(":");
  if (limit !== undefined) findings.note(`Restarts do not end after ${limit} attempts`);
  const policy = restarts.get(when);
  if (policy !== undefined) return policy;
  findings.refuse("restart", `expected no, always, unless-stopped or on-failure, got ${condition}`);
  return "never";
}
