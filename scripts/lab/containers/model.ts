/**
 * Builds the Compose model of a cluster under test. It is derived from `compose/cluster.yaml`, with the requested
 * number of nodes and with support for fault injection.
 *
 * Each pair of nodes has its own network, so that any set of links can be cut.
 *
 * Host folders replace the volumes, and containers run as the host's user, so that disks can be copied.
 *
 * The chain is published on the loopback address, and each node may reach it through a proxy.
 */
import { join } from "node:path";
import { z } from "zod";
import { paths } from "../../clusterAccess/docker/clusterContainers.ts";
import { host } from "../../clusterAccess/ports.ts";
import { clockFileName, clockPreload, clockVariable } from "../../local/network/clocks.ts";
import { conditionFileName, diskPreload, diskVariable } from "../diskFaults/conditions.ts";
import { type ContainerLayout, listLinks, meshAlias, type NodeLayout } from "./layout.ts";
import { engineGroup, engineSocket } from "./workloads.ts";

const volumeSchema = z.looseObject({ source: z.string(), target: z.string() });
const serviceSchema = z.looseObject({
  environment: z.record(z.string(), z.string()).default({}),
  command: z.array(z.string()),
  volumes: z.array(volumeSchema).default([]),
  networks: z.record(z.string(), z.unknown()).optional(),
  healthcheck: z.looseObject({}).optional(),
  depends_on: z.record(z.string(), z.unknown()).optional(),
});
/** The part of the output of `docker compose config --format json` that is read here. */
export const baseSchema = z.object({
  services: z.object({
    prepare: serviceSchema,
    chain: serviceSchema,
    simulator: serviceSchema,
    pccs: serviceSchema,
    "set-up": serviceSchema,
    node1: serviceSchema,
  }),
  networks: z.record(z.string(), z.looseObject({ name: z.string() })),
});

export type BaseModel = z.infer<typeof baseSchema>;
type Service = z.infer<typeof serviceSchema>;

export type ModelOptions = {
  readonly layout: ContainerLayout;
  readonly project: string;
  /** `uid:gid` of the user that runs everything. */
  readonly user: string;
  readonly nodeEnvironment: Readonly<Record<string, string>>;
  /** Returns the RPC URL for each node. `null` keeps the URL of the base model. */
  readonly nodeRpcUrl: ((number: number) => string) | null;
};

const clocksTarget = "/chaos/clocks";
/** The `.mts` extension makes the file an ES module in any folder. */
const preloadTarget = "/chaos/clock.mts";
const conditionsTarget = "/chaos/disks";
const diskPreloadTarget = "/chaos/disk.mts";
const dataTarget = "/data";
const chainPort = 8545;
const nodePort = 8080;

export function buildComposeModel(base: BaseModel, options: ModelOptions): unknown {
  const { layout, project } = options;
  const { services } = base;
  const nodes = layout.nodes.map((node) => [node.name, nodeService(services.node1, node, options)]);
  return {
    name: project,
    services: {
      prepare: withCommonSettings(services.prepare, options),
      chain: chainService(services.chain, options),
      simulator: simulatorService(services.simulator, options),
      pccs: withCommonSettings(services.pccs, options),
      "set-up": setUpService(services["set-up"], options),
      ...Object.fromEntries(nodes),
    },
    networks: buildNetworks(base, layout),
  };
}

/** The common part of all containers: the host's user and folders, and a complete log. */
function withCommonSettings({ build, ...service }: Service, { layout, user }: ModelOptions) {
  const folders: Readonly<Record<string, string>> = {
    chain: layout.chain,
    sockets: layout.sockets,
    contract: layout.contract,
  };
  return {
    ...service,
    user,
    volumes: service.volumes.map((volume) => toBindMount(volume, folders[volume.source] ?? "")),
    logging: { driver: "json-file", options: { "max-size": "1g" } },
  };
}

function chainService(service: Service, options: ModelOptions) {
  const chain = withCommonSettings(service, options);
  return {
    ...chain,
    // Docker publishes no ports of a container that is only on internal networks.
    networks: { back: null, front: null },
    ports: [publishPort(options.layout.chainPort, chainPort)],
  };
}

function simulatorService(service: Service, options: ModelOptions) {
  const { layout } = options;
  const simulator = withCommonSettings(service, options);
  const socket = `/cluster/sockets/${layout.nodes.at(-1)?.name}/dstack.sock`;
  return {
    ...simulator,
    command: simulator.command.map((word) =>
      word.startsWith("--instances=") ? `--instances=${layout.nodes.length}` : word,
    ),
    healthcheck: { ...service.healthcheck, test: ["CMD", "test", "-S", socket] },
  };
}

function setUpService(service: Service, options: ModelOptions) {
  const setUp = withCommonSettings(service, options);
  const agents = options.layout.nodes.map(
    ({ name }) => `${name}=/cluster/sockets/${name}/dstack.sock`,
  );
  return { ...setUp, environment: { ...setUp.environment, AGENTS: agents.join(",") } };
}

function nodeService(service: Service, nodeLayout: NodeLayout, options: ModelOptions) {
  const { layout, nodeEnvironment, nodeRpcUrl } = options;
  const { number, name } = nodeLayout;
  // Drop the health check: during start-up it spawns a process every second, and adds no information.
  const { volumes, networks, healthcheck, ...node } = withCommonSettings(service, options);
  const links = listLinks(layout)
    .filter(({ numbers }) => numbers.includes(number))
    .map(({ key }) => [key, { aliases: [meshAlias(name)] }]);
  // Drop the dependency on `disks`, because the host's folders need no change of owner.
  const { disks, ...dependencies } = node.depends_on ?? {};
  const { mesh, ...otherNetworks } = networks ?? {};
  const { PEER_ENDPOINT: peerEndpoint = "" } = node.environment;
  const [, peerPort] = peerEndpoint.split(":");
  // This cluster has no `story` service, which would read the copy of the log.
  const { LOG_DIR, ...environment } = node.environment;
  const group = engineGroup();
  return {
    ...node,
    depends_on: dependencies,
    ...(group === null ? {} : { group_add: [group] }),
    // The preloads come before the program's own file, which is the last argument.
    command: node.command.toSpliced(
      -1,
      0,
      "--import",
      preloadTarget,
      "--import",
      diskPreloadTarget,
    ),
    environment: {
      ...environment,
      ...nodeEnvironment,
      ...(group === null ? {} : { DOCKER_SOCKET: engineSocket }),
      ...(nodeRpcUrl === null ? {} : { RPC_URLS: nodeRpcUrl(number) }),
      DSTACK_SIMULATOR_ENDPOINT: `/cluster/sockets/${name}/dstack.sock`,
      ENDPOINT: nodeLayout.url,
      PEER_ENDPOINT: `${meshAlias(name)}:${peerPort}`,
      [clockVariable]: join(clocksTarget, clockFileName(number)),
      [diskVariable]: join(conditionsTarget, conditionFileName(number)),
    },
    networks: { ...otherNetworks, ...Object.fromEntries(links) },
    volumes: [
      ...volumes.filter(({ target }) => target !== dataTarget && target !== paths.logs),
      bind(nodeLayout.disk, dataTarget),
      ...(group === null ? [] : [bind(engineSocket, engineSocket)]),
      { ...bind(clockPreload, preloadTarget), read_only: true },
      { ...bind(layout.clocks, clocksTarget), read_only: true },
      { ...bind(diskPreload, diskPreloadTarget), read_only: true },
      { ...bind(layout.diskConditions, conditionsTarget), read_only: true },
    ],
    ports: [publishPort(nodeLayout.port, nodePort)],
  };
}

function buildNetworks({ networks }: BaseModel, layout: ContainerLayout) {
  const { mesh, back, front } = networks;
  const withoutName = (network: object | undefined) => ({ ...network, name: undefined });
  return {
    back: withoutName(back),
    front: withoutName(front),
    ...Object.fromEntries(listLinks(layout).map(({ key }) => [key, withoutName(mesh)])),
  };
}

type Volume = { readonly target: string; readonly read_only?: unknown };

function toBindMount({ target, read_only }: Volume, source: string) {
  return { ...bind(source, target), ...(read_only === undefined ? {} : { read_only }) };
}

/** Disables `create_host_path`, because Docker would create a missing folder with root as its owner. */
function bind(source: string, target: string) {
  return { type: "bind", source, target, bind: { create_host_path: false } };
}

function publishPort(port: number, target: number) {
  return { host_ip: host, published: String(port), target, protocol: "tcp" };
}
