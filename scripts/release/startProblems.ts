/**
 * Runs a node's checks on the environment that a rendered app-compose.json gives it, including the template's defaults
 * and the container's ports. `findValueProblems` sees only the operator's values, and also decides what `verify` accepts.
 */

import { z } from "zod";
import { type Config, readConfig } from "../../node/src/config/config.ts";
import { hostSettableVariables } from "../../node/src/config/hostVariables.ts";
import { findMemoryQuotaProblem } from "../../node/src/config/quotas.ts";
import { countKeysNeeded } from "../../node/src/config/rpcUrls.ts";
import { mebibyte } from "../../node/src/config/sizes.ts";
import { builtInNames, coreNames, findSelectionProblem } from "../../node/src/services/catalog.ts";
import { parseAppCompose } from "./composeHash.ts";
import { guestAgentPort, hasPort } from "./furtherServices.ts";
import { publicPort } from "./gatewaySettings.ts";
import { parseMeasuredCompose } from "./measuredCompose.ts";
import { imageFolder, serviceFile } from "./project.ts";
import { isCoreVersion, type Release } from "./records.ts";

type Variables = Readonly<Record<string, string>>;

const gibibyte = 1_024 * mebibyte;
const engineSockets = ["/var/run/docker.sock", "/run/docker.sock"];

const composeSchema = z.object({
  services: z.record(z.string(), z.looseObject({ ports: z.array(z.unknown()).default([]) })),
});
const nodeSchema = z.object({
  environment: z.record(z.string(), z.coerce.string()).default({}),
  mem_limit: z.number().optional(),
});

/** @param machineBytes the memory that the CVM has for a node without a limit, if that is known */
export function findStartProblems(
  appCompose: string,
  release: Pick<Release, "version" | "imageId" | "service">,
  machineBytes = Number.POSITIVE_INFINITY,
): readonly string[] {
  const { variables, memoryBytes = machineBytes, ports } = readMeasuredNode(appCompose);
  const parsed = readAsNode(variables, {});
  if (!parsed.ok) return parsed.problems;
  const { config } = parsed;
  return [
    findSelectionProblem(config, config, isCoreVersion(release.version) ? coreNames : builtInNames),
    findServiceFileProblem(config, release),
    findQuotaProblem(config, memoryBytes),
    ...findPortProblems(config, ports),
    config.dockerSocket === null || engineSockets.includes(config.dockerSocket)
      ? null
      : `DOCKER_SOCKET: expected ${engineSockets[0]}, where the compose file mounts it`,
    config.tcbStatusesAllowed.includes("UpToDate")
      ? null
      : "TCB_POLICY: lists every accepted status, so members would refuse updated machines; expected UpToDate among them",
  ].filter((problem) => problem !== null);
}

/** @returns null if a node would refuse the file's variables */
export function readMeasuredConfig(appCompose: string): Config | null {
  const parsed = readAsNode(readMeasuredNode(appCompose).variables, {});
  return parsed.ok ? parsed.config : null;
}

/** Checks the variables that one member's file sets. Those that it leaves empty may be filled in later. */
export function findHostProblems(appCompose: string, host: Variables): readonly string[] {
  const { variables, hostNames } = readMeasuredNode(appCompose);
  const given = Object.entries(host).filter(([, value]) => value !== "");
  const parsed = readAsNode(
    variables,
    Object.fromEntries(given.filter(([name]) => hostNames.includes(name))),
  );
  const general = readAsNode(variables, {});
  return [
    ...given
      .filter(([name]) => !hostNames.includes(name))
      .map(
        ([name]) =>
          `${name}: no node gets it from this file; remove it, and pass values of the cluster to deploy as NAME=value`,
      ),
    ...(parsed.ok ? [] : parsed.problems).filter(
      (problem) => general.ok || !general.problems.includes(problem),
    ),
  ];
}

/** The node's measured variables after Compose's interpolation, and the ports that the whole file publishes. */
export function readMeasuredNode(appCompose: string) {
  const { docker_compose_file } = parseAppCompose(Buffer.from(appCompose));
  const { services } = composeSchema.parse(parseMeasuredCompose(String(docker_compose_file)));
  const [, service] =
    Object.entries(services).find(([name]) => /^node(?:-[0-9a-f]{16})?$/.test(name)) ?? [];
  const { environment, mem_limit } = nodeSchema.parse(service);
  const variables: Variables = Object.fromEntries(
    Object.entries(environment)
      .filter(([name]) => !hostSettableVariables.includes(name))
      .map(([name, value]) => [name, value.replaceAll("$$", "$")]),
  );
  return {
    variables,
    hostNames: hostSettableVariables.filter((name) => name in environment),
    memoryBytes: mem_limit,
    ports: Object.values(services).flatMap(({ ports }) => ports),
  };
}

function readAsNode(measured: Variables, host: Variables) {
  const { RPC_URLS = "", REPUTATION_RPC_URLS = "" } = measured;
  const keyCount = countKeysNeeded([RPC_URLS, REPUTATION_RPC_URLS]);
  return readConfig({
    ENDPOINT: "https://node.example",
    PEER_ENDPOINT: "node.example:443",
    GATEWAY_DOMAIN: "gateway.example",
    RPC_KEYS: Array.from({ length: keyCount }, () => "key").join(),
    ...host,
    ...measured,
  });
}

function findServiceFileProblem(
  { services }: Config,
  { version, imageId, service }: Pick<Release, "version" | "imageId" | "service">,
): string | null {
  if (
    services.some((file) => !/^[^\s;"'[\]]+$/.test(file)) ||
    new Set(services).size < services.length
  )
    return "SERVICES: expected different files of the image, with only a comma between them";
  if (service !== undefined) {
    const file = `${imageFolder}/${serviceFile}`;
    return services.join() === file
      ? null
      : `SERVICES: release ${version} runs ${file}, which can export several services; expected SERVICES=${file}`;
  }
  // A release has the id of its image only if it has built that image itself.
  if (services.length === 0 || imageId === null) return null;
  return `SERVICES: the image of release ${version} lacks your files; make the release in your service's folder, as in docs/build/first-service.md`;
}

function findQuotaProblem({ storeMemoryQuotaBytes }: Config, memoryBytes: number): string | null {
  // V8's limit for the old generation, and the young generation that the compose file asks for.
  const oldBytes = Math.min(memoryBytes / 2, (memoryBytes >= 15 * gibibyte ? 4 : 2) * gibibyte);
  const problem = findMemoryQuotaProblem(
    storeMemoryQuotaBytes,
    memoryBytes,
    oldBytes + 96 * mebibyte,
  );
  return problem === null
    ? null
    : `${problem}. In a CVM, NODE_MEMORY_LIMIT sets both its memory and its heap`;
}

/** Compose starts no container whose published port is taken. */
function findPortProblems(
  { frontPorts, sharedPorts, httpPort, peerPort, publicRoutes, sites }: Config,
  published: readonly unknown[],
): readonly string[] {
  const { first = 1, last = 0 } = frontPorts ?? {};
  const taken = Array.from({ length: last - first + 1 }, (_, index) => first + index).filter(
    (port) =>
      port === guestAgentPort || published.filter((entry) => hasPort(entry, port)).length > 1,
  );
  const isPublic = publicRoutes.length + sites.length > 0;
  const setting = publicRoutes.length > 0 ? "PUBLIC_ROUTES" : "SITES";
  const ownPorts = [httpPort, peerPort, ...(isPublic ? [publicPort.target] : [])];
  return [
    ...Object.values(publicPort)
      .filter((port) => isPublic && published.filter((entry) => hasPort(entry, port)).length > 1)
      .map(
        (port) => `${setting}: needs port ${port}; expected no other service or front port on it`,
      ),
    ...taken.map(
      (port) =>
        `FRONT_PORTS: ${port} belongs to ${port === guestAgentPort ? "dstack's guest agent" : "another service"}; expected a range without it`,
    ),
    ...sharedPorts
      .filter(({ port }) => ownPorts.includes(port))
      .map(({ port }) => `SHARED_PORTS: ${port} is the node's own; expected another port`),
  ];
}
