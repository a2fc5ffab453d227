/**
 * The app-compose.json of one cluster. A dstack guest boots from it, and the compose hash is its hash.
 *
 * A release has a template, in which only the cluster's own values are missing. They go into the text rather than into
 * the environment, which the host of a member can replace. The bytes depend only on the template and the values, so
 * everybody who generates the file gets the same hash.
 *
 * @see dstack: `AppCompose` in dstack-types; https://github.com/Dstack-TEE/dstack
 */
import { isDeepStrictEqual } from "node:util";
import { type ReadConfigResult, readConfig, variableNames } from "../../node/src/config/config.ts";
import { containerVariables, hostSettableVariables } from "../../node/src/config/hostVariables.ts";
import { countKeysNeeded } from "../../node/src/config/rpcUrls.ts";
import { splitList } from "../../node/src/lib/list.ts";
import { coreNames, findSelectionProblem } from "../../node/src/services/catalog.ts";
import { UsageError } from "../lib/command.ts";
import { parseAppCompose } from "./composeHash.ts";
import {
  buildGatewaySettings,
  findGatewayProblems,
  opensPublicPort,
  publicPort,
  withHealthMount,
} from "./gatewaySettings.ts";
import { findMemoryLimitProblems, withMemoryLimit } from "./memoryLimit.ts";
import { imageFolder, serviceFile } from "./project.ts";
import { withMount, withPort } from "./templateEdits.ts";

/** Values by the names of a node's variables, and `NODE_MEMORY_LIMIT`. */
export type ClusterValues = Readonly<Record<string, string>>;

const imageVariablePattern = /\$\{NODE_IMAGE\b[^}]*\}/g;
const variablePattern = /\$\{([A-Za-z_][A-Za-z0-9_]*)[^}]*\}/g;

/**
 * @param composeFile `compose/dstack.yaml`, whose image is a variable
 * @param image `name@sha256:…`
 * @param options.isCore names the core's services in the file, so that its readers see what runs
 * @param options.hasService makes the nodes load the service that the image has
 * @throws Error unless the compose file names that variable once
 */
export function buildTemplate(
  composeFile: string,
  image: string,
  { isCore = false, hasService = false } = {},
): string {
  const occurrences = composeFile.match(imageVariablePattern)?.length ?? 0;
  if (occurrences !== 1) {
    throw new Error(`the compose file names \${NODE_IMAGE} ${occurrences} times; expected once`);
  }
  const text = composeFile.replace(imageVariablePattern, () => image);
  const presets = {
    ...(isCore && { SERVICES_ON: coreNames.join() }),
    ...(hasService && { SERVICES: `${imageFolder}/${serviceFile}` }),
  };
  const docker_compose_file = Object.entries(presets).reduce(withValue, text);
  return serializeAppCompose({
    manifest_version: 2,
    name: "dstack-cluster",
    runner: "docker-compose",
    docker_compose_file,
    // A node's wallet comes from the KMS: the contract admits no key from elsewhere.
    kms_enabled: true,
    gateway_enabled: true,
    local_key_provider_enabled: false,
    key_provider_id: "",
    // dstack would serve the log of every container to anyone, including those of deployments and databases.
    public_logs: false,
    public_sysinfo: false,
    // An operator who admits a node needs to fetch this file, to compare it with the compose hash.
    public_tcbinfo: true,
    allowed_envs: listVariables(docker_compose_file),
    // The instance id tells members apart.
    no_instance_id: false,
    secure_time: true,
  });
}

/**
 * Lists the values that a node would refuse, and the values that cannot be set for the whole cluster; one sentence
 * each.
 */
export function findValueProblems(values: ClusterValues): readonly string[] {
  const misplacedProblems = Object.keys(values).flatMap((name) => {
    const remedy = "expected it in the member's .env file, or exported before `deploy`";
    if (hostSettableVariables.includes(name))
      return [`${name}: differs for each member; ${remedy}`];
    return containerVariables.includes(name) || name === "MEASURED_SERVICE"
      ? [`${name}: fixed by the rest of the compose file`]
      : [];
  });
  if (misplacedProblems.length > 0) return misplacedProblems;
  const { CONTRACT_ADDRESS: contract = "" } = values;
  if (/^0x0{40}$/.test(contract)) {
    return [
      "CONTRACT_ADDRESS: no contract is at the zero address; expected the membership contract's",
    ];
  }
  const { NODE_MEMORY_LIMIT: limit = "", STORE_MEMORY_QUOTA: quota = "" } = values;
  const parsed = readAsMember(values);
  // Warnings count as problems, because all variables here are meant for the node.
  return [
    ...(parsed.ok ? parsed.warnings : parsed.problems),
    ...(parsed.ok ? findGatewayProblems(parsed.config) : []),
    ...findMemoryLimitProblems(limit, quota),
  ];
}

/**
 * @param values must have passed `findValueProblems`
 * @returns why a node of a core release would refuse the services that these values ask for; null if it would not
 */
export function findCoreProblem(values: ClusterValues): string | null {
  const parsed = readAsMember({ SERVICES_ON: coreNames.join(), ...values });
  return parsed.ok ? findSelectionProblem(parsed.config, parsed.config, coreNames) : null;
}

/** Reads the values as a node does, with placeholders for the variables that each member sets. */
function readAsMember(values: ClusterValues): ReadConfigResult {
  const variables = toNodeVariables(values);
  const { RPC_URLS: urls = "", REPUTATION_RPC_URLS: others = "" } = variables;
  const keys = Array.from({ length: countKeysNeeded([urls, others]) }, () => "key");
  const member = { ENDPOINT: "https://node.example", PEER_ENDPOINT: "node.example:443" };
  return readConfig({ ...variables, ...member, RPC_KEYS: keys.join() });
}

/** A node has no permissions if ROOT_PASSWORD is empty. An operator has to ask for that with the word `off`. */
function toNodeVariables({ NODE_MEMORY_LIMIT: _, ...variables }: ClusterValues): ClusterValues {
  const { ROOT_PASSWORD: password } = variables;
  return password === "off" ? { ...variables, ROOT_PASSWORD: "" } : variables;
}

/**
 * A shell passes an empty value when a command or a variable in it fails, and a node takes an empty value as unset. So
 * it would silently replace the template's default by the node's.
 *
 * @returns one sentence for each empty value that has such an effect
 */
function findEmptyValueProblems(composeFile: string, values: ClusterValues): readonly string[] {
  return Object.entries(values).flatMap(([name, value]) => {
    const [, , preset = ""] = matchLine(name).exec(composeFile) ?? [];
    if (value !== "" || preset === "") return [];
    if (isDeepStrictEqual(readAsMember(values), readAsMember({ ...values, [name]: preset })))
      return [];
    const choices = emptyValueRemedies[name] ?? `${name}=${preset}, or another value`;
    return `${name} is empty, here or in deployment.json, which would drop the release's default: pass ${choices}`;
  });
}

const emptyValueRemedies: Readonly<Record<string, string>> = {
  ROOT_PASSWORD:
    "ROOT_PASSWORD= with the output of `dstack-cluster password`, ROOT_PASSWORD=none for no password, " +
    "or ROOT_PASSWORD=off to let anyone read and write",
  TLS: "TLS=attested, or TLS=off to let hosts read and change the clients' requests",
};

/**
 * @param values must have passed `findValueProblems`
 * @throws UsageError for an empty value that would drop a default; Error if the template has no line for a value
 */
export function renderAppCompose(template: Uint8Array, values: ClusterValues): string {
  const content = parseAppCompose(template);
  const { docker_compose_file: before } = content;
  const problems = findEmptyValueProblems(String(before), values);
  if (problems.length > 0) throw new UsageError(problems.join("\nerror: "));
  const { NODE_MEMORY_LIMIT: limit = "", PUBLIC_ROUTES: routes = "" } = values;
  // The entry came with the same release as SITES. An older node would not start with it.
  if (splitList(routes).includes("open") && !hasVariable(template, "SITES"))
    throw new UsageError("PUBLIC_ROUTES: this release does not know open; list each route instead");
  const variables = Object.entries(toNodeVariables(values));
  const text = variables.reduce(withValue, withMemoryLimit(String(before), limit));
  const { DOCKER_SOCKET: socket = "" } = values;
  const textWithPorts = listOptionalPorts(values).reduce(withPort, text);
  const textWithEngine =
    socket === "" ? textWithPorts : withMount(textWithPorts, "/var/run/docker.sock");
  const docker_compose_file = withHealthMount(textWithEngine, values);
  return serializeAppCompose({ ...content, docker_compose_file, ...buildGatewaySettings(values) });
}

/** Whether a release's template has a line for this variable. */
export function hasVariable(template: Uint8Array, name: string): boolean {
  const { docker_compose_file: composeFile } = parseAppCompose(template);
  return matchLine(name).test(String(composeFile));
}

/** The same app-compose.json with a changed compose file. */
export function withComposeFile(
  appCompose: string,
  change: (composeFile: string) => string,
): string {
  const content = parseAppCompose(Buffer.from(appCompose));
  const { docker_compose_file: before } = content;
  return serializeAppCompose({ ...content, docker_compose_file: change(String(before)) });
}

/** The same app-compose.json with other values for some of dstack's settings. */
export function withSettings(
  appCompose: string,
  settings: Readonly<Record<string, unknown>>,
): string {
  return serializeAppCompose({ ...parseAppCompose(Buffer.from(appCompose)), ...settings });
}

/** The entries of the node's `ports` that follow the template's two. */
export function listOptionalPorts(values: ClusterValues): readonly string[] {
  const { FRONT_PORTS: fronts = "" } = values;
  return [
    ...(fronts === "" ? [] : [`${fronts}:${fronts}`]),
    ...(opensPublicPort(values) ? [`${publicPort.published}:${publicPort.target}`] : []),
  ];
}

function withValue(composeFile: string, [name, value]: readonly [string, string]): string {
  const line = matchLine(name);
  if (!line.test(composeFile)) {
    // So an operator can go back to a release that is older than a setting.
    if (value === "" && variableNames.includes(name)) return composeFile;
    const remedy = variableNames.includes(name)
      ? `use a newer release, or pass ${name}= without a value`
      : "your own service keeps its settings and keys in its state, as in docs/build/first-service.md";
    throw new Error(`the release's compose file has no ${name}; ${remedy}`);
  }
  // Quote the value as the template does, so that giving a default value changes nothing. In a compose file, `$$` is a
  // literal `$`.
  const literal = JSON.stringify(value).replaceAll("$", "$$$$");
  return composeFile.replace(line, (_, before: string) => `${before}${literal}`);
}

/** The groups are the text before the variable's value, and that value. */
function matchLine(name: string): RegExp {
  return new RegExp(`^( +${name}: )"([^"]*)"$`, "m");
}

export function serializeAppCompose(content: Readonly<Record<string, unknown>>): string {
  return `${JSON.stringify(content, null, 2)}\n`;
}

/** The environment variables that the file uses, in their order there. */
function listVariables(composeFile: string): readonly string[] {
  const names = [...composeFile.matchAll(variablePattern)].map(([, name = ""]) => name);
  return [...new Set(names)];
}
