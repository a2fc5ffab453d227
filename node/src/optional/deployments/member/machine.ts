/**
 * Detects whether this node runs in one of its engine's containers, or outside the engine. This determines which
 * folders can be mounted into a workload, and at which address the node reaches published ports.
 */
import { readFile } from "node:fs/promises";
import { isAbsolute, join, relative, resolve } from "node:path";
import { isThisMachine } from "../urls.ts";
import type { Engine } from "./engine.ts";
import { ignoreStatus } from "./networks.ts";

export type Machine = {
  /**
   * The addresses on which ports are published. Clients use the first address. This node uses the address that
   * `addressForNode` selects.
   */
  readonly publishAddresses: readonly string[];
  /** The address that this node uses: its index in `publishAddresses`, and the host. */
  readonly addressForNode: { readonly index: number; readonly host: string };
  /**
   * Converts a path as this node sees it to the path on the engine's host.
   * @throws Error if the engine cannot access the path
   */
  toEnginePath(path: string): string;
  /** This node's own container; null if the node does not run in a container. */
  readonly ownContainer: OwnContainer | null;
};
/** The settings with which another container runs the same program with the same rights. */
export type OwnContainer = {
  readonly image: string;
  readonly user: string;
  readonly capabilities: readonly string[];
  readonly groups: readonly string[];
};

type ContainerDetails = {
  readonly Image: string;
  readonly Config: {
    readonly User: string;
    readonly Env: readonly string[] | null;
    readonly Labels: Readonly<Record<string, string>> | null;
  };
  readonly HostConfig: {
    readonly CapAdd: readonly string[] | null;
    readonly GroupAdd: readonly string[] | null;
  };
  readonly Mounts: readonly { readonly Source: string; readonly Destination: string }[];
  readonly NetworkSettings: {
    readonly Networks: Readonly<Record<string, { readonly Gateway: string }>>;
  };
};

const loopback = "127.0.0.1";
const projectLabel = "com.docker.compose.project";

/**
 * @param endpoint this member's URL for clients. If it is a loopback URL, workloads are not published outside this
 * machine either
 */
export async function inspectMachine(engine: Engine, endpoint: string): Promise<Machine> {
  const isLocal = isThisMachine(endpoint);
  const publishAddress = isLocal ? loopback : "0.0.0.0";
  const id = await readOwnContainerId();
  // null if this node's container belongs to an outer engine, and the given engine runs inside that container.
  const namespaceOwner = id === null ? null : await inspect(engine, id);
  if (id === null || namespaceOwner === null) {
    return {
      publishAddresses: [publishAddress],
      addressForNode: { index: 0, host: loopback },
      ownContainer: null,
      toEnginePath: resolve,
    };
  }
  const nodeContainer = await findNodeContainer(engine, id, namespaceOwner);
  const gateway = Object.values(namespaceOwner.NetworkSettings.Networks).find(
    ({ Gateway }) => Gateway !== "",
  );
  const host = gateway?.Gateway ?? loopback;
  const canReachPublishAddress = !isLocal || host === loopback;
  return {
    publishAddresses: canReachPublishAddress ? [publishAddress] : [publishAddress, host],
    addressForNode: { index: canReachPublishAddress ? 0 : 1, host },
    ownContainer: {
      image: nodeContainer.Image,
      user: nodeContainer.Config.User,
      capabilities: nodeContainer.HostConfig.CapAdd ?? [],
      groups: nodeContainer.HostConfig.GroupAdd ?? [],
    },
    toEnginePath: (path) => resolveThroughMounts(nodeContainer.Mounts, resolve(path)),
  };
}

function inspect(engine: Engine, id: string): Promise<ContainerDetails | null> {
  return engine.json<ContainerDetails>("GET", `/containers/${id}/json`).catch(ignoreStatus(404));
}

/**
 * Containers that share a network namespace all see the id of the container that owns it. Among them, the node is the
 * container that has DOCKER_SOCKET set.
 */
export async function findNodeContainer(
  engine: Engine,
  namespaceOwnerId: string,
  namespaceOwner: ContainerDetails,
): Promise<ContainerDetails> {
  const isNode = ({ Config }: ContainerDetails) =>
    Config.Env?.some((variable) => /^DOCKER_SOCKET=./.test(variable));
  const project = namespaceOwner.Config.Labels?.[projectLabel];
  if (isNode(namespaceOwner) || project === undefined) return namespaceOwner;
  type ListedContainer = {
    readonly Id: string;
    readonly HostConfig: { readonly NetworkMode: string };
  };
  const query = { filters: JSON.stringify({ label: [`${projectLabel}=${project}`] }) };
  const listed = await engine.json<readonly ListedContainer[]>("GET", "/containers/json", {
    query,
  });
  for (const { Id, HostConfig } of listed) {
    if (HostConfig.NetworkMode !== `container:${namespaceOwnerId}`) continue;
    const sharingContainer = await inspect(engine, Id);
    if (sharingContainer !== null && isNode(sharingContainer)) return sharingContainer;
  }
  return namespaceOwner;
}

/** An engine mounts its own files into each container, from a folder that is named after the container's id. */
async function readOwnContainerId(): Promise<string | null> {
  const mounts = await readFile("/proc/self/mountinfo", "utf8").catch(() => "");
  const [, id = null] = /\/([0-9a-f]{64})\/(?:\w+\/)?(?:hostname|hosts) /.exec(mounts) ?? [];
  return id;
}

function resolveThroughMounts(mounts: ContainerDetails["Mounts"], path: string): string {
  // Mounts can be nested, so use the innermost mount that contains the path.
  const innermost = mounts
    .filter(({ Destination }) => isWithin(Destination, path))
    .sort((a, b) => b.Destination.length - a.Destination.length)[0];
  if (innermost !== undefined) return join(innermost.Source, relative(innermost.Destination, path));
  throw new Error(`${path} exists only in this node's container: expected a volume there`);
}

function isWithin(folder: string, path: string): boolean {
  const relativePath = relative(folder, path);
  return !relativePath.startsWith("..") && !isAbsolute(relativePath);
}
