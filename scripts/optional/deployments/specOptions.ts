/** Builds the requested deployment from the command line, a file, or both. */

import { type Command, InvalidArgumentError, Option } from "commander";
import { deriveDeploymentName } from "../../../node/src/optional/deployments/views.ts";
import type { Env } from "../../../node/src/services/sealedEnv.ts";
import { cores, variable, wholeNumber } from "../../lib/arguments.ts";
import { UsageError } from "../../lib/command.ts";
import { shellWords } from "../../lib/shellWord.ts";
import { findBuiltImage } from "./compose/builtImages.ts";
import { type ComposeService, readComposeProject } from "./compose/project.ts";
import type { SpecInput } from "./compose/service.ts";
import { readSpecFile, type SpecFile } from "./specFile.ts";

export type DeploymentRequest = {
  readonly name: string;
  readonly settings: SpecInput;
  /** Not sealed yet. The same is true of `login`. */
  readonly secrets: Env;
  /** The login for the image's registry. */
  readonly login?: Login | undefined;
  /** Set if the settings come from a Compose file. Settings that the file omits are then reset instead of kept. */
  readonly compose?: ComposeOrigin;
};
type ComposeOrigin = Pick<SpecFile, "isJson" | "warnings"> & {
  readonly service: ComposeService;
  /** All services of the file, also those that --name leaves out. */
  readonly serviceNames: readonly string[];
};
type Login = { readonly username: string; readonly password: string };

export type SpecOptions = {
  readonly file?: string;
  readonly name?: string;
  readonly adopt?: boolean;
  readonly replicas?: number;
  readonly port?: readonly Port[];
  readonly front?: readonly Front[];
  readonly uses?: readonly string[];
  readonly env?: Env;
  readonly secret?: Env;
  readonly health?: object;
  readonly cpu?: number;
  readonly memory?: number;
  readonly egress?: boolean;
  readonly login?: boolean;
  readonly writable?: readonly string[];
  readonly executable?: readonly string[];
  readonly volume?: readonly Volume[];
  readonly stopGrace?: number;
  readonly entrypoint?: readonly string[];
  readonly capability?: readonly string[];
  readonly command?: readonly string[];
  readonly atMostOnce?: boolean;
  readonly restart?: string;
  readonly registryAuth?: Login;
};
type Front = { readonly port: number; readonly at: number };
type Volume = { readonly name: string; readonly path: string };
export type Port = { readonly port: number; readonly published: number | null };

const restartPolicies = ["always", "on-failure", "never"];

export function addSpecOptions(command: Command): Command {
  const collect = (text: string, before: readonly string[] = []) => [...before, text];
  return command
    .argument(
      "[image]",
      "name@sha256:…; a tag is looked up each time; sha256:… is one that members have",
    )
    .option(
      "--file <file>",
      "a Compose file, or the settings as JSON; - for the standard input. Other options take precedence",
    )
    .option(
      "--name <name>",
      "the deployment's name (default: derived from its image); picks one service of a Compose project",
    )
    .option(
      "--adopt",
      "a Compose service updates the deployment of its name that has no project, with its volumes and secrets",
    )
    .option("--no-adopt", "a Compose service runs beside such a deployment")
    .option("--replicas <count>", "number of replicas", (text) => wholeNumber(text, 0, 100))
    .option("--port <port>", "such as 8000, or 8080:8000 for 8080 at each member; repeatable", port)
    .option(
      "--front <at:port>",
      "9000:8000: port 9000 of every member forwards to a healthy replica's 8000; repeatable",
      front,
    )
    .option(
      "--uses <name>",
      "a deployment whose front it reaches as NAME.cluster; repeatable",
      collect,
    )
    .option(
      "--env <name=value>",
      "a variable; a name alone copies its local value; repeatable",
      collectVariable,
    )
    .option("--secret <name=value>", "like --env, but only members can read it", collectVariable)
    .option(
      "--health <check>",
      "http:8000/path, http://HOST:8000/path to send that host's name, tcp:8000, or exec:COMMAND with quotes as in a shell",
      health,
    )
    .option("--cpu <cores>", "CPU limit of each replica", cores)
    .option("--memory <megabytes>", "memory limit of each replica", (text) =>
      wholeNumber(text, 6, 999_999),
    )
    .option("--egress", "allow outbound connections")
    .option("--login", "let it use the store, as a workload that `deployment show` names")
    .option("--no-login", "take that away again")
    .option("--writable <folder>", "a writable folder, in memory; repeatable", collectFolders)
    .option(
      "--executable <folder>",
      "like --writable, and its files may be executed; repeatable",
      collectFolders,
    )
    .option(
      "--volume <name:folder>",
      "a folder on the member's disk, without a size limit: data:/var/lib/db; repeatable",
      volume,
    )
    .option("--stop-grace <seconds>", "from SIGTERM to SIGKILL (default: 10)", (text) =>
      wholeNumber(text, 0, 600),
    )
    .option("--capability <name>", "such as SETUID; repeatable", collect)
    .option("--entrypoint <program>", "in place of the image's entrypoint; repeatable", collect)
    .option(
      "--command <text>",
      "an argument for the entrypoint, in place of the image's; repeatable",
      collect,
    )
    .option("--at-most-once", "run one replica or none, and give it a fencing token")
    .addOption(
      new Option("--restart <when>", "always, on-failure, or never: a task that runs once").choices(
        restartPolicies,
      ),
    )
    .option(
      "--registry-auth <name>",
      "name of a local variable with the registry's USER:PASSWORD",
      login,
    );
}

const collectVariable = (text: string, before: Env = {}): Env => variable(text, before);

/**
 * The settings are not validated here, because the valid values depend on the existing deployment.
 *
 * @returns one deployment, or one for each service of a Compose project
 * @throws UsageError if no image is given
 */
export async function parseDeploymentRequests(
  image: string | undefined,
  options: SpecOptions,
): Promise<readonly DeploymentRequest[]> {
  const { file, name } = options;
  if (file === undefined) return [withOptions({}, image, options)];
  const { content, isJson, composePath, warnings } = await readSpecFile(file);
  if (!("services" in content)) return [withOptions(content, image, options)];
  const { names, services } = await readComposeProject(content, {
    only: name,
    path: composePath,
    isJson,
    findBuiltImage: image === undefined ? findBuiltImage : async () => ({ image }),
  });
  // An image, a secret, a registry login or a front port is meant for one service, not for all of them.
  const needsSingleService =
    (image ?? options.secret ?? options.registryAuth ?? options.front) !== undefined;
  if (needsSingleService && services.length > 1) {
    throw new UsageError(`expected --name with one of the file's services: ${names.join(", ")}`);
  }
  return services.map((service) => ({
    ...withOptions({ ...service.settings, name: service.name }, image, options),
    compose: { service, serviceNames: names, isJson, warnings },
  }));
}

function withOptions(
  before: SpecFile["content"],
  image: string | undefined,
  options: SpecOptions,
): DeploymentRequest {
  const { name, secret = {}, cpu, memory, port, capability, ...rest } = options;
  const { replicas, env, health, egress, writable, command, registryAuth } = rest;
  const { atMostOnce, restart, entrypoint, executable, volume: volumes, stopGrace } = rest;
  const stopGraceMs = stopGrace === undefined ? undefined : stopGrace * 1_000;
  const flags = {
    ...before,
    ...withoutUndefined({ image, name, replicas, env, health, egress, writable, command }),
    ...withoutUndefined({ ports: port, capabilities: capability, entrypoint, executable, volumes }),
    ...withoutUndefined({ front: options.front, uses: options.uses, login: options.login }),
    ...mergeGroup("resources", before.resources, withoutUndefined({ cpu, memoryMb: memory })),
    ...mergeGroup("policy", before.policy, withoutUndefined({ atMostOnce, restart, stopGraceMs })),
  };
  const chosenImage = image ?? before.image;
  if (chosenImage === undefined) throw new UsageError("expected an image, or --file with one");
  const { name: deploymentName = deriveDeploymentName(chosenImage), ...fields } = {
    ...flags,
    image: chosenImage,
  };
  return {
    name: deploymentName,
    settings: fields as SpecInput,
    secrets: secret,
    login: registryAuth,
  };
}

const withoutUndefined = (fields: object): object =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));

function mergeGroup(name: string, before: object = {}, changes: object = {}): object {
  const merged = { ...before, ...changes };
  return Object.keys(merged).length === 0 ? {} : { [name]: merged };
}

function collectFolders(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, parseFolder(text)];
}

function parseFolder(text: string): string {
  if (!/[\s,;:](?:\/|$)/.test(text)) return text;
  throw new InvalidArgumentError("Expected one folder, not a list. Repeat the option for each.");
}

function volume(text: string, before: readonly Volume[] = []): readonly Volume[] {
  const [, name, path] = /^(\w[^:/]*):(\/[^:]*)$/.exec(text) ?? [];
  if (name !== undefined && path !== undefined)
    return [...before, { name, path: parseFolder(path) }];
  throw new InvalidArgumentError(
    "Expected a name and a folder, such as data:/var/lib/db. A member's own folders cannot be mounted.",
  );
}

function front(text: string, before: readonly Front[] = []): readonly Front[] {
  const [, at, port] = /^(\d+):(\d+)$/.exec(text) ?? [];
  if (at === undefined) throw new InvalidArgumentError("Expected a value such as 9000:8000.");
  return [...before, { port: Number(port), at: Number(at) }];
}

const port = (text: string, before: readonly Port[] = []) => [...before, readPort(text)];

export function readPort(text: string): Port {
  const [, published, containerPort] = /^(?:(\d+):)?(\d+)$/.exec(text) ?? [];
  if (containerPort === undefined)
    throw new InvalidArgumentError("Expected a value such as 8000 or 8080:8000.");
  return { port: Number(containerPort), published: published ? Number(published) : null };
}

function health(text: string): object {
  const [, host, http, path = "/", tcp, command] =
    /^(?:http:(?:\/\/([^/:]+):)?(\d+)(\/.*)?|tcp:(\d+)|exec:(.+))$/s.exec(text) ?? [];
  if (http !== undefined) return { kind: "http", port: Number(http), path, ...(host && { host }) };
  if (tcp !== undefined) return { kind: "tcp", port: Number(tcp) };
  if (command !== undefined) return { kind: "exec", command: parseCommand(command) };
  throw new InvalidArgumentError(
    "Expected a value such as http:8000/path, tcp:8000 or exec:COMMAND.",
  );
}

function parseCommand(text: string): readonly string[] {
  const words = shellWords(text);
  if (words !== null) return words;
  throw new InvalidArgumentError(
    "Expected one command with closed quotes. For |, &&, ; or >, write exec:sh -c '…'.",
  );
}

/** Reads the login from an environment variable, because other users of this machine can see the command line. */
function login(name: string): Login {
  const [, username, password] = /^([^:]+):(.+)$/s.exec(process.env[name] ?? "") ?? [];
  if (username !== undefined && password !== undefined) return { username, password };
  throw new InvalidArgumentError("Expected the name of a variable that holds USER:PASSWORD.");
}
