/**
 * Manages the containers of a member's workloads. They are found by their labels, and other containers are never
 * touched.
 */

import { stat } from "node:fs/promises";
import { setTimeout as pause } from "node:timers/promises";
import { findNetworkProject, replicaHostName } from "../project/services.ts";
import type { Template } from "../spec.ts";
import { hasSealedVariables } from "../spec.ts";
import type { Replica } from "../tables.ts";
import { publishedUrl } from "../urls.ts";
import {
  buildContainerConfig,
  type FileMount,
  type Mount,
  templateHash,
} from "./containerConfig.ts";
import { decodeOutput, type Engine, EngineError } from "./engine.ts";
import type { Machine } from "./machine.ts";
import { ignoreStatus, type Networks } from "./networks.ts";

/** The environment of a member's workloads. */
export type WorkloadHost = {
  readonly engine: Engine;
  readonly machine: Machine;
  readonly networks: Networks;
  /** The label `NAME=VALUE` on everything that belongs to this member. */
  readonly label: string;
  /** This member's URL. */
  readonly endpoint: string;
};

export type Container = {
  readonly id: string;
  readonly isRunning: boolean;
  /** false if it was created, but never started. */
  readonly hasRun: boolean;
  readonly exitCode: number;
  /** The reason why the container exited, if the engine reports one; otherwise "". */
  readonly exitReason: string;
  readonly ports: Readonly<Record<string, readonly Binding[] | null>>;
  /** The inode of the folder that holds its workload socket; null if the container has no such label. */
  readonly folder: string | null;
  /** The workload for which it was created; null if it has no login. */
  readonly workload: string | null;
  /** Its image's id. */
  readonly image: string;
  /** The TCP ports that it or its image declares. */
  readonly exposedPorts: readonly number[];
  /** Its folders in memory. */
  readonly tmpfsPaths: readonly string[];
  /** The paths of its other mounts. */
  readonly mountPaths: readonly string[];
};
type Binding = { readonly HostIp: string; readonly HostPort: string };

/** Label with the replica's key: `NAME/ID`. */
export const replicaKeyLabel = "dstack-cluster.replica";
/** Label with the member that created the container, from `formatOwner`. */
export const ownerLabel = "dstack-cluster.member";
/** Local clusters on one engine may have the same wallets, so a member is identified by its URL too. */
export const formatOwner = (wallet: string, endpoint: string): string => `${wallet} ${endpoint}`;
/**
 * Label on containers that must stop when their member is disconnected: how long they may keep running, in
 * milliseconds.
 */
export const disconnectLimitLabel = "dstack-cluster.alone-ms-max";
/** Label with the `templateHash` of its template. */
const templateLabel = "dstack-cluster.template";
const workloadLabel = "dstack-cluster.workload";
const folderLabel = "dstack-cluster.folder";
/**
 * Overrides the labels that Compose puts on the images that it builds. Containers would otherwise inherit the labels,
 * and be mistaken for Compose services.
 */
export const emptyComposeLabels = {
  "com.docker.compose.project": "",
  "com.docker.compose.service": "",
};
/** How many digits of the node's id go into a container's name, to distinguish members that share an engine. */
const nodeDigits = 6;
const retryMs = 1_000;
const ignoreMissing = ignoreStatus(404, 409);

const labelFilter = (...labels: readonly string[]) => ({
  all: "1",
  filters: JSON.stringify({ label: labels }),
});

export type ContainerSummary = {
  readonly id: string;
  /** The image's id, which is a hash of its content. */
  readonly image: string;
  /** The `templateHash` of its template; "" if it has no such label. */
  readonly template: string;
  readonly isRunning: boolean;
  /** How long the container may keep running while its member is disconnected; null for no limit. */
  readonly stopAfterDisconnectMs: number | null;
};

/**
 * Lists this member's containers by `NAME/ID`.
 *
 * @param extraLabel a second label to filter by. The full list contains every container's command, and may be too long
 */
export async function listContainers(
  { engine, label }: Pick<WorkloadHost, "engine" | "label">,
  extraLabel = replicaKeyLabel,
): Promise<ReadonlyMap<string, ContainerSummary>> {
  type ListedContainer = {
    readonly Id: string;
    readonly ImageID: string;
    readonly State: string;
    readonly Labels: Readonly<Record<string, string>>;
  };
  const query = labelFilter(label, extraLabel);
  const listedContainers = await engine.json<readonly ListedContainer[]>(
    "GET",
    "/containers/json",
    { query },
  );
  return new Map(
    listedContainers.map(({ Id, ImageID, State, Labels }) => {
      const disconnectLimit = Labels[disconnectLimitLabel];
      const stopAfterDisconnectMs = disconnectLimit === undefined ? null : Number(disconnectLimit);
      const template = Labels[templateLabel] ?? "";
      const isRunning = State === "running";
      const container = {
        id: Id,
        image: ImageID,
        template,
        isRunning,
        stopAfterDisconnectMs,
      };
      return [Labels[replicaKeyLabel] ?? "", container];
    }),
  );
}

/** Returns the replica's container; null if there is none. */
export async function findContainer(
  workloadHost: WorkloadHost,
  replicaKey: string,
): Promise<Container | null> {
  const listed = (await listContainers(workloadHost, `${replicaKeyLabel}=${replicaKey}`)).get(
    replicaKey,
  );
  return listed === undefined ? null : await inspectContainer(workloadHost, listed.id);
}

export async function inspectContainer(
  { engine }: WorkloadHost,
  id: string,
): Promise<Container | null> {
  const inspected = await engine
    .json<{
      readonly State: {
        readonly Status: string;
        readonly Running: boolean;
        readonly ExitCode: number;
        readonly OOMKilled: boolean;
        readonly Error: string;
      };
      readonly Image: string;
      readonly Config: {
        readonly Labels: Readonly<Record<string, string>>;
        readonly ExposedPorts?: object | null;
      };
      readonly HostConfig?: { readonly Tmpfs?: object | null };
      readonly Mounts?: readonly { readonly Destination: string }[] | null;
      readonly NetworkSettings: { readonly Ports: Container["ports"] };
    }>("GET", `/containers/${id}/json`)
    .catch(ignoreMissing);
  if (inspected === null) return null;
  const { Status, Running, ExitCode, OOMKilled, Error: error } = inspected.State;
  const exitReason = OOMKilled ? "it exceeded its memory limit" : error;
  const { Ports: ports } = inspected.NetworkSettings;
  const hasRun = Status !== "created";
  const folder = inspected.Config.Labels[folderLabel] ?? null;
  return {
    id,
    isRunning: Running,
    hasRun,
    exitCode: ExitCode,
    exitReason,
    ports,
    folder,
    workload: inspected.Config.Labels[workloadLabel] || null,
    image: inspected.Image,
    exposedPorts: Object.keys(inspected.Config.ExposedPorts ?? {})
      .filter((name) => name.endsWith("/tcp"))
      .map((name) => Number.parseInt(name, 10)),
    tmpfsPaths: Object.keys(inspected.HostConfig?.Tmpfs ?? {}),
    mountPaths: (inspected.Mounts ?? []).map(({ Destination }) => Destination),
  };
}

/**
 * Whether a running container's bind mount still refers to this folder of the node. A folder that was removed and
 * recreated has the same path but a new inode, and the container still sees the old folder.
 */
export const seesFolder = async ({ folder }: Container, path: string): Promise<boolean> =>
  folder === null || folder === (await readInode(path));

const readInode = async (path: string) => String((await stat(path)).ino);

export type CreateContainerOptions = {
  /** The replica's key: `NAME/ID`. */
  readonly replicaKey: string;
  /** This member's wallet. */
  readonly member: string;
  readonly stopAfterDisconnectMs: number | null;
  readonly template: Template;
  readonly image: string;
  readonly volumes: readonly string[];
  readonly mounts: readonly Mount[];
  /** `source` is a path that this node sees. */
  readonly fileMounts?: readonly FileMount[];
  readonly env: Readonly<Record<string, string>>;
  /** The user as whom it may use the store. */
  readonly workload?: string | null;
  /** The folder that holds its workload socket, as a path that this node sees. */
  readonly folder: string;
};

/** @returns the container's id */
export async function createContainer(
  workloadHost: WorkloadHost,
  options: CreateContainerOptions,
): Promise<string> {
  const { machine, networks, label } = workloadHost;
  const { replicaKey, stopAfterDisconnectMs, template, folder, fileMounts = [] } = options;
  const [labelName = "", nodeId = ""] = label.split("=");
  const project = findNetworkProject(template);
  const projectNetwork = project === null ? null : await networks.ensureProjectNetwork(project);
  const outerNetwork =
    template.ports.length === 0 && !template.egress && !template.uses?.length
      ? null
      : await networks.ensureNetwork(template);
  const config = buildContainerConfig({
    ...options,
    fileMounts: fileMounts.map(({ source, path }) => ({
      source: machine.toEnginePath(source),
      path,
    })),
    labels: {
      ...emptyComposeLabels,
      [labelName]: nodeId,
      [replicaKeyLabel]: replicaKey,
      [ownerLabel]: formatOwner(options.member, workloadHost.endpoint),
      [templateLabel]: templateHash(template),
      // Always set, because a container inherits the labels of its image.
      [workloadLabel]: options.workload ?? "",
      [folderLabel]: await readInode(folder),
      ...(stopAfterDisconnectMs === null
        ? {}
        : { [disconnectLimitLabel]: String(stopAfterDisconnectMs) }),
    },
    socketFolder: machine.toEnginePath(folder),
    network: projectNetwork ?? outerNetwork,
    publishAddresses: machine.publishAddresses,
  });
  const endpoints = projectNetwork !== null && {
    [projectNetwork]: { Aliases: [replicaHostName(replicaKey)] },
  };
  const body = {
    ...config,
    ...(endpoints && { NetworkingConfig: { EndpointsConfig: endpoints } }),
  };
  const id = await createNamedContainer(workloadHost, replicaKey.replace("/", "-"), body).catch(
    hasSealedVariables(template) ? rethrowRedacted : rethrow,
  );
  // Before version 25, an engine creates a container with only one network.
  if (projectNetwork !== null && outerNetwork !== null) {
    const connection = { body: { Container: id } };
    await workloadHost.engine.bytes("POST", `/networks/${outerNetwork}/connect`, connection);
  }
  return id;
}

/**
 * Creates a container with a readable name. The name is only for display, so if it is taken, the engine generates one.
 * @returns the container's id
 */
export async function createNamedContainer(
  { engine, label }: Pick<WorkloadHost, "engine" | "label">,
  prefix: string,
  body: object,
): Promise<string> {
  const create = (query: Readonly<Record<string, string>>) =>
    engine.json<{ Id: string }>("POST", "/containers/create", { query, body });
  const name = `${prefix}-${label.split("=")[1]?.slice(0, nodeDigits)}`;
  const { Id } = (await create({ name }).catch(ignoreStatus(409))) ?? (await create({}));
  return Id;
}

function rethrow(error: unknown): never {
  throw error;
}

/**
 * Removes the engine's message, because engines quote invalid values in their errors, and anybody can read a replica's
 * failure reason.
 */
function rethrowRedacted(error: unknown): never {
  if (!(error instanceof EngineError) || error.status === 0) throw error;
  const reason = `the engine refused to create the container, with status ${error.status}`;
  throw new EngineError(
    error.status,
    `${reason}: its message is omitted, because it may quote secrets`,
  );
}

export async function startContainer({ engine }: WorkloadHost, id: string): Promise<void> {
  await engine.bytes("POST", `/containers/${id}/start`);
}

/** Resolves once the container has exited, or the engine is unreachable. */
export async function waitForExit({ engine }: WorkloadHost, id: string): Promise<void> {
  await engine
    .bytes("POST", `/containers/${id}/wait`, { idleTimeoutMs: 0 })
    .catch(() => pause(retryMs));
}

/** @param seconds the grace period before the container is killed */
export async function stopContainer(
  { engine }: Pick<WorkloadHost, "engine">,
  id: string,
  seconds: number,
) {
  const query = { t: String(seconds) };
  const options = { query, idleTimeoutMs: (seconds + 10) * 1_000 };
  await engine.bytes("POST", `/containers/${id}/stop`, options).catch(ignoreMissing);
}

/** @param seconds the grace period before the container is killed; 0 to kill it immediately */
export async function removeContainer(
  { engine, networks }: Pick<WorkloadHost, "engine" | "networks">,
  id: string,
  seconds: number,
): Promise<void> {
  if (seconds > 0) await stopContainer({ engine }, id, seconds);
  await engine
    .bytes("DELETE", `/containers/${id}`, { query: { force: "1", v: "1" } })
    .catch(ignoreMissing);
  await networks.removeUnused();
}

/**
 * Returns the last lines of the container's output.
 * @param tail how many lines
 */
export async function fetchLogs(
  { engine }: WorkloadHost,
  id: string,
  tail: number,
): Promise<string> {
  const query = { stdout: "1", stderr: "1", tail: String(tail) };
  return decodeOutput(await engine.bytes("GET", `/containers/${id}/logs`, { query }));
}

/** Returns the URL for clients of each published container port. */
export function listContainerUrls(
  { machine, endpoint }: WorkloadHost,
  { ports }: Container,
): Replica["urls"] {
  return Object.entries(ports).flatMap(([name, bindings]) => {
    const binding = bindings?.find(({ HostIp }) => HostIp === machine.publishAddresses[0]);
    if (binding === undefined) return [];
    return [
      { port: Number.parseInt(name, 10), url: publishedUrl(endpoint, Number(binding.HostPort)) },
    ];
  });
}

/**
 * Returns the address at which this node reaches a container port.
 * @throws Error if the port is not published
 */
export function findPortAddress({ machine }: WorkloadHost, { ports }: Container, port: number) {
  const { index: addressIndex, host } = machine.addressForNode;
  const binding = ports[`${port}/tcp`]?.find(
    ({ HostIp }) => HostIp === machine.publishAddresses[addressIndex],
  );
  if (binding === undefined) throw new Error(`port ${port} is not one of the container's ports`);
  return { host, port: Number(binding.HostPort) };
}
