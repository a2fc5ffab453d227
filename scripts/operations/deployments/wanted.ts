/** The wanted deployment, from the command line, a file, or both. */

import { buffer } from "node:stream/consumers";
import { type Command, InvalidArgumentError, Option } from "commander";
import { z } from "zod";
import { nameFor } from "../../../node/src/services/deployments/views.ts";
import type { Env } from "../../../node/src/services/sealedEnv.ts";
import { TextError, textOf } from "../../../node/src/textFile.ts";
import { cores, variable, wholeNumber } from "../../lib/arguments.ts";
import { UsageError } from "../../lib/command.ts";
import { readGivenText } from "../../lib/givenFile.ts";
import { readJson } from "../../lib/readJson.ts";
import { shellWords } from "../../lib/shellWord.ts";
import { deploymentsIn, type SpecInput } from "./composeFile.ts";

export type Wanted = {
  readonly name: string;
  readonly settings: SpecInput;
  /** Still to be sealed, like the next field. */
  readonly secrets: Env;
  /** The login for the image's registry. */
  readonly login?: Login | undefined;
  /** From a Compose file: settings that it leaves out are not kept. */
  readonly isWhole?: boolean;
  /** The other services of its Compose file. */
  readonly neighbours?: readonly string[];
};
type Login = { readonly username: string; readonly password: string };

export type Given = {
  readonly file?: string;
  readonly name?: string;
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

const restarts = ["always", "on-failure", "never"];

export function withSpec(command: Command): Command {
  const listed = (text: string, before: readonly string[] = []) => [...before, text];
  return command
    .argument("[image]", "name@sha256:…; a tag is resolved once; sha256:… is one that members have")
    .option(
      "--file <file>",
      "JSON: the settings, or a Compose project; - for the standard input. Other options win",
    )
    .option(
      "--name <name>",
      "what it is called (default: after its image); picks one service of a Compose project",
    )
    .option("--replicas <count>", "how many of them", (text) => wholeNumber(text, 0, 100))
    .option("--port <port>", "such as 8000, or 8080:8000 for 8080 at each member; repeatable", port)
    .option(
      "--front <at:port>",
      "9000:8000: port 9000 of every member leads to a healthy replica's 8000; repeatable",
      front,
    )
    .option(
      "--uses <name>",
      "a deployment whose front it reaches as NAME.cluster; repeatable",
      listed,
    )
    .option("--env <name=value>", "a variable; a name alone: as it is set here; repeatable", vars)
    .option("--secret <name=value>", "likewise, and nobody but members can read it", vars)
    .option(
      "--health <check>",
      "http:8000/path, http://HOST:8000/path to send that host's name, tcp:8000, or exec:COMMAND with quotes as in a shell",
      health,
    )
    .option("--cpu <cores>", "each may use so much", cores)
    .option("--memory <megabytes>", "and so much", (text) => wholeNumber(text, 6, 999_999))
    .option("--egress", "may open connections to the world")
    .option("--writable <folder>", "that it may write to, in memory; repeatable", listed)
    .option("--executable <folder>", "likewise, and it may run what is there; repeatable", listed)
    .option(
      "--volume <name:folder>",
      "on its member's disk, which it can fill: data:/var/lib/db; repeatable",
      volume,
    )
    .option("--stop-grace <seconds>", "from SIGTERM to SIGKILL (default: 10)", (text) =>
      wholeNumber(text, 0, 600),
    )
    .option("--capability <name>", "such as SETUID; repeatable", listed)
    .option("--entrypoint <program>", "in place of the image's entrypoint; repeatable", listed)
    .option(
      "--command <text>",
      "an argument for the entrypoint, in place of the image's; repeatable",
      listed,
    )
    .option("--at-most-once", "never two at a time, whatever fails")
    .addOption(
      new Option("--restart <when>", "always, on-failure, or never: a task that runs once").choices(
        restarts,
      ),
    )
    .option("--registry-auth <name>", "a variable set here: USER:PASSWORD at its registry", login);
}

const vars = (text: string, before: Env = {}): Env => variable(text, before);

/**
 * Not checked here: the valid values depend on what exists.
 *
 * @returns one deployment, or one for each service of a Compose project
 * @throws UsageError without an image
 */
export async function wantedOf(
  image: string | undefined,
  given: Given,
): Promise<readonly Wanted[]> {
  const { file, name } = given;
  const content = file === undefined ? {} : await specIn(file);
  if (!("services" in content)) return [withOptions(content, image, given)];
  const all = deploymentsIn(content);
  const chosen = all.filter((service) => service.name === (name ?? service.name));
  // A secret, a login or a port in front is not meant for every service.
  const isForOne = (image ?? given.secret ?? given.registryAuth ?? given.front) !== undefined;
  if (chosen.length === 0 || (isForOne && chosen.length > 1)) {
    const names = all.map((service) => service.name).join(", ");
    throw new UsageError(`expected --name with one of the file's services: ${names}`);
  }
  return chosen.map((service) => ({
    ...withOptions(service, image, given),
    isWhole: true,
    neighbours: all.flatMap((other) => (other === service ? [] : other.name)),
  }));
}

function withOptions(
  before: z.output<typeof anySpec>,
  image: string | undefined,
  given: Given,
): Wanted {
  const { name, secret = {}, cpu, memory, port, capability, ...rest } = given;
  const { replicas, env, health, egress, writable, command, registryAuth } = rest;
  const { atMostOnce, restart, entrypoint, executable, volume: volumes, stopGrace } = rest;
  const stopGraceMs = stopGrace === undefined ? undefined : stopGrace * 1_000;
  const flags = {
    ...before,
    ...withoutUndefined({ image, name, replicas, env, health, egress, writable, command }),
    ...withoutUndefined({ ports: port, capabilities: capability, entrypoint, executable, volumes }),
    ...withoutUndefined({ front: given.front, uses: given.uses }),
    ...group("resources", before.resources, withoutUndefined({ cpu, memoryMb: memory })),
    ...group("policy", before.policy, withoutUndefined({ atMostOnce, restart, stopGraceMs })),
  };
  const chosen = image ?? before.image;
  if (chosen === undefined) throw new UsageError("expected an image, or --file with one");
  const { name: called = nameFor(chosen), ...fields } = { ...flags, image: chosen };
  return { name: called, settings: fields as SpecInput, secrets: secret, login: registryAuth };
}

const withoutUndefined = (fields: object): object =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));

function group(name: string, before: object = {}, changes: object = {}): object {
  const both = { ...before, ...changes };
  return Object.keys(both).length === 0 ? {} : { [name]: both };
}

const inner = z.looseObject({}).optional();
const anySpec = z.looseObject({
  name: z.string().optional(),
  image: z.string().optional(),
  resources: inner,
  policy: inner,
});

async function specIn(file: string): Promise<z.output<typeof anySpec>> {
  const text = file === "-" ? await standardInput() : readGivenText(file, "--file");
  const read = readJson(text, anySpec);
  if (read.ok) return read.value;
  const advice = /^services:/m.test(text)
    ? "; for a Compose file: docker compose config --format json | dstack-cluster run --file -"
    : "";
  throw new UsageError(`--file ${file}: ${read.problem}${advice}`);
}

async function standardInput(): Promise<string> {
  if (process.stdin.isTTY) throw new UsageError("--file -: expected JSON through a pipe");
  try {
    return textOf(await buffer(process.stdin));
  } catch (error) {
    throw error instanceof TextError ? new UsageError(`--file -: ${error.message}`) : error;
  }
}

function volume(text: string, before: readonly Volume[] = []): readonly Volume[] {
  const [, name, path] = /^(\w[^:/]*):(\/[^:]*)$/.exec(text) ?? [];
  if (name !== undefined && path !== undefined) return [...before, { name, path }];
  throw new InvalidArgumentError(
    "Expected a name and a folder, such as data:/var/lib/db. A member's own folders cannot be mounted.",
  );
}

function front(text: string, before: readonly Front[] = []): readonly Front[] {
  const [, at, port] = /^(\d+):(\d+)$/.exec(text) ?? [];
  if (at === undefined) throw new InvalidArgumentError("Expected such as 9000:8000.");
  return [...before, { port: Number(port), at: Number(at) }];
}

const port = (text: string, before: readonly Port[] = []) => [...before, readPort(text)];

export function readPort(text: string): Port {
  const [, published, own] = /^(?:(\d+):)?(\d+)$/.exec(text) ?? [];
  if (own === undefined) throw new InvalidArgumentError("Expected such as 8000 or 8080:8000.");
  return { port: Number(own), published: published ? Number(published) : null };
}

function health(text: string): object {
  const [, host, http, path = "/", tcp, command] =
    /^(?:http:(?:\/\/([^/:]+):)?(\d+)(\/.*)?|tcp:(\d+)|exec:(.+))$/s.exec(text) ?? [];
  if (http !== undefined) return { kind: "http", port: Number(http), path, ...(host && { host }) };
  if (tcp !== undefined) return { kind: "tcp", port: Number(tcp) };
  if (command !== undefined) return { kind: "exec", command: commandOf(command) };
  throw new InvalidArgumentError("Expected such as http:8000/path, tcp:8000 or exec:COMMAND.");
}

function commandOf(text: string): readonly string[] {
  const words = shellWords(text);
  if (words !== null) return words;
  throw new InvalidArgumentError(
    "Expected one command with closed quotes. For |, &&, ; or >, write exec:sh -c '…'.",
  );
}

/** The login itself is never on the command line, which others on this machine can see. */
function login(name: string): Login {
  const [, username, password] = /^([^:]+):(.+)$/s.exec(process.env[name] ?? "") ?? [];
  if (username !== undefined && password !== undefined) return { username, password };
  throw new InvalidArgumentError("Expected the name of a variable that holds USER:PASSWORD.");
}
