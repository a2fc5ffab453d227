/**
 * Merges the node's compose file and further services into the compose file of one machine.
 *
 * All of them share one network namespace, because shared ports and `connect` listen only on the loopback. A service
 * that only sleeps owns the namespace: the others would lose their network if its owner restarted.
 *
 * The result is written as JSON, which is YAML too. So its bytes, and the compose hash, do not depend on a library's
 * formatting.
 */

import { parse } from "yaml";
import { z } from "zod";
import { splitRecipients } from "../../node/src/config/backupValues.ts";
import { getErrorMessage } from "../../node/src/errors.ts";
import { createEncrypter } from "../../node/src/runtime/backup/encrypt.ts";
import { UsageError } from "../lib/command.ts";
import {
  type ClusterValues,
  findCoreProblem,
  findValueProblems,
  renderAppCompose,
  withComposeFile,
  withSettings,
} from "./appCompose.ts";
import { parseAppCompose } from "./composeHash.ts";
import {
  connectImage,
  type FurtherServices,
  machineService,
  memberVolume,
} from "./furtherServices.ts";
import { toPhalaFile } from "./phalaFile.ts";
import {
  isCoreVersion,
  type Release,
  readReleases,
  readTemplate,
  requireRelease,
} from "./records.ts";
import { hasMeasuredService, withHashedServiceNames } from "./serviceNames.ts";

const nodeFileSchema = z.object({
  services: z.object({
    node: z.looseObject({
      image: z.string(),
      ports: z.array(z.string()),
      volumes: z.array(z.string()),
    }),
  }),
  volumes: z.record(z.string(), z.unknown()),
});

const memberFolder = "/run/member";
const sharedNetworkMode = { network_mode: `service:${machineService}` };

export type AppComposeSource = {
  /** The path of the file that lists the releases. */
  readonly record: string;
  readonly release: string;
  /** false: the CVMs do not register with dstack's gateway. */
  readonly gateway?: boolean;
  /** Whether anyone may read the containers' logs. By default, the release's template decides. */
  readonly publicLogs?: boolean | undefined;
  /** With the KMS's CA key, the file has Phala Cloud's form. */
  readonly kmsCaKey?: string | undefined;
};

/**
 * Renders the app-compose.json of a cluster.
 *
 * @param values must have passed `findValueProblems`
 * @param furtherServices undefined if the node runs alone
 * @throws RecordError, UsageError
 */
export async function renderReleaseAppCompose(
  source: AppComposeSource,
  values: ClusterValues,
  furtherServices: FurtherServices | undefined,
): Promise<string> {
  const { record, release, gateway = true, publicLogs, kmsCaKey } = source;
  await checkRecipients(values);
  const coreProblem = isCoreVersion(release) ? findCoreProblem(values) : null;
  if (coreProblem !== null) throw new UsageError(`with release ${release}, ${coreProblem}`);
  const template = await readTemplate(record, release);
  const text = withSettings(
    await renderServices(source, template, values, furtherServices),
    publicLogs === undefined ? {} : { public_logs: publicLogs },
  );
  const { docker_compose_file: nodeFile } = parseAppCompose(template);
  const file = hasMeasuredService(String(nodeFile))
    ? withSettings(withComposeFile(text, withHashedServiceNames), { gateway_enabled: gateway })
    : text;
  return kmsCaKey === undefined ? file : toPhalaFile(file, kmsCaKey);
}

/** Only the age library verifies a recipient's checksum, and no node would start with a wrong one. @throws UsageError */
async function checkRecipients(values: ClusterValues): Promise<void> {
  for (const name of ["BACKUP_RECIPIENTS", "PRIVATE_BACKUP_RECIPIENTS"]) {
    const { [name]: recipients = "" } = values;
    if (recipients === "") continue;
    await createEncrypter(splitRecipients(recipients), name).catch((error: unknown) => {
      throw new UsageError(getErrorMessage(error));
    });
  }
}

async function renderServices(
  { record, release }: AppComposeSource,
  template: Uint8Array,
  values: ClusterValues,
  furtherServices: FurtherServices | undefined,
): Promise<string> {
  if (furtherServices === undefined) return renderAppCompose(template, values);
  const recorded = requireRelease(await readReleases(record), release);
  const allValues = addSharedPorts(values, furtherServices);
  const { SHARED_PORTS: sharedPorts = "" } = allValues;
  return withComposeFile(renderAppCompose(template, allValues), (nodeFile) =>
    buildMachineCompose(nodeFile, withImages(furtherServices, recorded), sharedPorts),
  );
}

/** Adds the services' shared ports. @throws UsageError */
function addSharedPorts(values: ClusterValues, { services }: FurtherServices): ClusterValues {
  const { DOCKER_SOCKET: socket = "", SHARED_PORTS: configured = "" } = values;
  for (const [name, { environment = [] }] of Object.entries(services)) {
    const variables = Array.isArray(environment) ? environment : Object.keys(environment);
    if (socket === "" || !variables.some((variable) => /^DOCKER_SOCKET(=|$)/.test(variable)))
      continue;
    throw new UsageError(
      `services.${name}.environment.DOCKER_SOCKET: the node finds its own container by this variable; expected another name`,
    );
  }
  const ports = Object.entries(services).flatMap(([name, service]) =>
    (service["x-shared-ports"] ?? []).map((port) => `${name}:${port}`),
  );
  const SHARED_PORTS = [...new Set([...configured.split(",").filter(Boolean), ...ports])].join();
  if (SHARED_PORTS === "") return values;
  const allValues = { ...values, SHARED_PORTS, SHARED_PORTS_FILE: `${memberFolder}/member.env` };
  const problems = findValueProblems(allValues);
  if (problems.length > 0) throw new UsageError(`with x-shared-ports, ${problems.join("; ")}`);
  return allValues;
}

/** @throws UsageError if the release has no image of `connect`, and a service needs it */
function withImages(
  furtherServices: FurtherServices,
  { version, connect }: Release,
): FurtherServices {
  const services = Object.entries(furtherServices.services).map(([name, service]) => {
    if (!connectImage.test(service.image)) return [name, service];
    if (connect !== undefined) return [name, { ...service, image: connect.image }];
    throw new UsageError(
      `services.${name}.image: release ${version} has no image of connect; expected one made with --build or --connect-image`,
    );
  });
  return { ...furtherServices, services: Object.fromEntries(services) };
}

function buildMachineCompose(
  nodeFile: string,
  furtherServices: FurtherServices,
  sharedPorts: string,
): string {
  const nodeCompose = nodeFileSchema.parse(parse(nodeFile));
  const { ports, ...node } = nodeCompose.services.node;
  const furtherEntries = Object.entries(furtherServices.services);
  const published = [...ports, ...furtherEntries.flatMap(([, service]) => service.ports ?? [])];
  const services = {
    [machineService]: buildNetworkHolder(node.image, published, sharedPorts),
    node: {
      ...node,
      ...sharedNetworkMode,
      volumes: [...node.volumes, `${memberVolume}:${memberFolder}`],
    },
    ...Object.fromEntries(
      furtherEntries.map(([name, { ports: _, ...service }]) => [
        name,
        { ...service, ...sharedNetworkMode },
      ]),
    ),
  };
  const volumes = { ...nodeCompose.volumes, [memberVolume]: null, ...furtherServices.volumes };
  return `${JSON.stringify({ services, volumes, configs: furtherServices.configs }, null, 2)}\n`;
}

/**
 * The service that owns the network namespace adds the host names of all possible slots to /etc/hosts. A missing name
 * would be looked up in the host's DNS.
 */
function buildNetworkHolder(image: string, ports: readonly unknown[], sharedPorts: string) {
  const names = new Set(
    sharedPorts.split(",").flatMap((entry) => /^[^:]+/.exec(entry.trim()) ?? []),
  );
  const hosts = [...names].map((name) => `${name}$$slot.cluster`).join(" ");
  const hostsScript = `for slot in $$(seq 0 255); do echo "127.77.0.$$slot ${hosts}"; done >>/etc/hosts; `;
  return {
    image,
    command: ["sh", "-c", `${names.size === 0 ? "" : hostsScript}exec sleep infinity`],
    init: true,
    user: "0:0",
    cap_drop: ["ALL"],
    security_opt: ["no-new-privileges:true"],
    ports,
    restart: "always",
  };
}
