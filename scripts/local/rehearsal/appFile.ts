/** Finds the sidecar in an app's Compose file, and refuses a file that would not start or not be safe in a real CVM. */
import { parse, parseAllDocuments, YAMLParseError } from "yaml";
import { z } from "zod";
import { readText, splitLines } from "../../../node/src/lib/textFile.ts";
import { UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { findFieldProblems, listReferences } from "../../release/composeFields.ts";
import { isByDigest } from "../../release/records.ts";
import { findForeignUrl, splitOption } from "./foreignUrls.ts";
import type { RunningRehearsal } from "./running.ts";

export type AppFile = {
  readonly text: string;
  /** The sidecar's options. */
  readonly command: readonly string[];
  /** The sidecar's RPC_KEYS. */
  readonly rpcKeys: string;
};

type Service = Readonly<Partial<Record<"image" | "command" | "environment" | "volumes", unknown>>>;

/** These fields choose a service's code, or the files and programs in its container. */
const codeFields = "entrypoint command healthcheck post_start pre_stop volumes".split(" ");
const fileFields = ["build", "env_file", "extends"];

/** The paths at which dstack's library looks for the guest agent's socket, and their folders. */
const agentPath = /^(?:\/var)?\/run(?:\/dstack)?(?:\/dstack\.sock|\/)?$/;

const fileSchema = z.looseObject({
  services: z.record(z.string(), z.unknown()),
  configs: z.unknown().optional(),
  include: z.unknown().optional(),
});
const commandSchema = z.union([
  z.array(z.string()),
  z
    .string()
    .regex(/^[^'"\\]*$/)
    .transform((line) => line.trim().split(/\s+/)),
]);

/**
 * @param variables the variables that the CVM is deployed with
 * @throws UsageError, also if the sidecar could reach anything but the rehearsal
 */
export function readAppFile(
  path: string,
  rehearsal: Pick<RunningRehearsal, "rpc" | "basePort">,
  variables: NodeJS.ProcessEnv,
): AppFile {
  try {
    const text = readText(path);
    const { command, environment, problems } = findSidecar(text);
    const problem = findForeignUrl(rehearsal, command.flatMap(splitOption));
    if (problem !== null) throw new Error(`its sidecar runs in a rehearsal, ${problem}`);
    if (problems.length > 0) throw new Error(problems.join(`\nerror: --compose ${path}: `));
    return { text, command, rpcKeys: readRpcKeys(environment, variables) };
  } catch (cause) {
    throw new UsageError(`--compose ${path}: ${describeError(cause)}`, { cause });
  }
}

/** The library's own message would quote the file. */
function parseYaml(text: string): unknown {
  try {
    return parse(text, { merge: true, prettyErrors: false });
  } catch (error) {
    if (!(error instanceof YAMLParseError)) throw error;
    const line = splitLines(text.slice(0, error.pos[0])).length;
    throw new Error(
      `line ${line}: it is not YAML in UTF-8: ${error.code.toLowerCase().replaceAll("_", " ")}`,
    );
  }
}

function findSidecar(text: string) {
  if (parseAllDocuments(text).length > 1)
    throw new Error("it has several YAML documents: expected one, so remove each further `---`");
  const file = fileSchema.safeParse(parseYaml(text));
  if (!file.success) throw new Error("expected a Compose file in UTF-8, with `services`");
  const services = Object.entries(file.data.services).map(([name, service]): [string, Service] => {
    if (typeof service === "object" && service !== null) return [name, service];
    throw new Error(`the service ${name} has no fields: check the indentation below it`);
  });
  const sidecars = services.filter(([, { command }]) =>
    [command]
      .flat()
      .some((words) => typeof words === "string" && /(^|\s)--attest(\s|$)/.test(words)),
  );
  const [[sidecarName, sidecar] = []] = sidecars;
  if (sidecar === undefined || sidecars.length > 1) {
    throw new Error(
      `expected one service with --attest in its command, as in docs/build/sidecar.md, and found ${sidecars.length}`,
    );
  }
  const { data: command } = commandSchema.safeParse(sidecar.command);
  if (command === undefined && typeof sidecar.command === "string")
    throw new Error(
      "a rehearsal cannot split a command with quotes or backslashes: expected the sidecar's command as a list",
    );
  if (command === undefined)
    throw new Error(
      "expected the sidecar's command as a list of strings: YAML reads a bare 0x… or 2379 as a number, so write --contract=0x…, or use quotes",
    );
  const unmeasured = command.find(hasVariable);
  if (unmeasured !== undefined)
    throw new Error(
      `the compose hash does not cover the variable in ${unmeasured}: expected its value in the file`,
    );
  const open = [
    ...services.flatMap(([name, service]) =>
      listOpenFields(service, service === sidecar).map((field) => `${name}'s ${field}`),
    ),
    ...Object.entries(Object(file.data.configs))
      .filter(([, config]) => !("content" in Object(config)) || hasVariable(config))
      .map(([name]) => `the config ${name}`),
    ...(file.data.include === undefined ? [] : ["include"]),
  ];
  return {
    command: command.map((word) => word.replaceAll("$$", "$")),
    environment: sidecar.environment,
    problems: [
      ...findFieldProblems(file.data),
      ...services.flatMap(([name, service]) =>
        listReferences(service)
          .filter(([, other]) => !Object.hasOwn(file.data.services, other))
          .map(([field, other]) => `services.${name}.${field}: there is no service ${other}`),
      ),
      ...open.map(
        (part) =>
          `the compose hash does not cover ${part}, so the host could choose it: expected the value in the file, and an image as name@sha256: with 64 hex digits`,
      ),
      ...(mountsAgent(sidecar, command)
        ? []
        : [
            `the sidecar ${sidecarName} cannot get a quote without dstack's socket: expected /var/run/dstack.sock:/var/run/dstack.sock in its volumes`,
          ]),
    ],
  };
}

function mountsAgent({ volumes }: Service, command: readonly string[]): boolean {
  const hasOwnPath = command.flatMap(splitOption).includes("--agent");
  return [volumes].flat().some((mount) => {
    const [source, target] =
      typeof mount === "string" ? mount.split(":") : [Object(mount).source, Object(mount).target];
    return agentPath.test(source) && (hasOwnPath || agentPath.test(target));
  });
}

/** The fields that choose a service's code. In the sidecar, every variable but RPC_KEYS could choose its code or cluster. */
function listOpenFields(service: Service, isSidecar: boolean): readonly string[] {
  const variables = listVariables(isSidecar ? service.environment : []);
  return [
    ...(hasVariable(service.image) || !isByDigest(`${service.image}`) ? ["image"] : []),
    ...Object.entries(service).flatMap(([field, value]) =>
      fileFields.includes(field) || (codeFields.includes(field) && hasVariable(value)) ? field : [],
    ),
    ...variables.flatMap(([name, value]) =>
      name !== "RPC_KEYS" && hasVariable(value) ? name : [],
    ),
  ];
}

function hasVariable(value: unknown = null): boolean {
  return JSON.stringify(value).replaceAll("$$", "").includes("$");
}

/** Compose takes a mapping or a list, and passes on a variable that has no value. */
function listVariables(environment: unknown): readonly (readonly [string, string])[] {
  const entries = Array.isArray(environment)
    ? environment.map((entry) => String(entry).split(/=(.*)/s))
    : Object.entries(Object(environment));
  return entries.map(([name = "", value]) => [name, String(value ?? `$${name}`)]);
}

function readRpcKeys(environment: unknown, variables: NodeJS.ProcessEnv): string {
  const [, value = ""] = listVariables(environment).find(([name]) => name === "RPC_KEYS") ?? [];
  return value.replace(
    /\$\$|\$(\w+)|\$\{(\w+)(?::?-([^}]*))?[^}]*\}/g,
    (match, bare, braced, fallback = "") =>
      match === "$$" ? "$" : variables[bare ?? braced] || fallback,
  );
}
