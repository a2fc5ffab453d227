/**
 * Where this node runs, relative to its engine: in one of the engine's containers, or outside. This decides which
 * folders a workload can get, and at which address the node reaches published ports.
 */
import { readFile } from "node:fs/promises";
import { isAbsolute, join, relative, resolve } from "node:path";
import { isThisMachine } from "../urls.ts";
import type { Engine } from "./engine.ts";
import { ignoreStatus } from "./networks.ts";

export type Machine = {
  /** The addresses on which ports are published: the first is for clients, and one of them is for this node. */
  readonly publishedAt: readonly string[];
  /** The address that this node uses: its index in `publishedAt`, and the host. */
  readonly reached: { readonly at: number; readonly host: string };
  /** Converts a path of this node's to the engine's. @throws Error if the engine does not see it */
  toEnginePath(path: string): string;
  /** This node's own container; null if it runs in none. */
  readonly own: OwnContainer | null;
};
/** The settings with which another container runs the same program with the same rights. */
export type OwnContainer = {
  readonly image: string;
  readonly user: string;
  readonly capabilities: readonly string[];
  readonly groups: readonly string[];
};

type Inspected = {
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

/** @param endpoint this member's URL for clients. If only this machine reaches it, the same holds for its workloads */
export async function inspectMachine(engine: Engine, endpoint: string): Promise<Machine> {
  const isLocal = isThisMachine(endpoint);
  const publishAddress = isLocal ? loopback : "0.0.0.0";
  const id = await readOwnContainerId();
  // null if the container belongs to another engine, and this one runs inside it.
  const holder = id === null ? null : await inspect(engine, id);
  if (id === null || holder === null) {
    return {
      publishedAt: [publishAddress],
      reached: { at: 0, host: loopback },
      own: null,
      toEnginePath: resolve,
    };
  }
  const own = await findNodeContainer(engine, id, holder);
  const gateway = Object.values(holder.NetworkSettings.Networks).find(
    ({ Gateway }) => Gateway !== "",
  );
  const host = gateway?.Gateway ?? loopback;
  const isReached = !isLocal || host === loopback;
  return {
    publishedAt: isReached ? [publishAddress] : [publishAddress, host],
    reached: { at: isReached ? 0 : 1, host },
    own: {
      image: own.Image,
      user: own.Config.User,
      capabilities: own.HostConfig.CapAdd ?? [],
      groups: own.HostConfig.GroupAdd ?? [],
    },
    toEnginePath: (path) => resolveThroughMounts(own.Mounts, resolve(path)),
  };
}

function inspect(engine: Engine, id: string): Promise<Inspected | null> {
  return engine.json<Inspected>("GET", `/containers/${id}/json`).catch(ignoreStatus(404));
}

/** Containers that share a network namespace all see its holder's id. The node is the one with DOCKER_SOCKET. */
export async function findNodeContainer(
  engine: Engine,
  holderId: string,
  holder: Inspected,
): Promise<Inspected> {
  const isNode = ({ Config }: Inspected) => Config.Env?.some((one) => /^DOCKER_SOCKET=./.test(one));
  const project = holder.Config.Labels?.[projectLabel];
  if (isNode(holder) || project === undefined) return holder;
  type Listed = { readonly Id: string; readonly HostConfig: { readonly NetworkMode: string } };
  const query = { filters: JSON.stringify({ label: [`${projectLabel}=${project}`] }) };
  const listed = await engine.json<readonly Listed[]>("GET", "/containers/json", { query });
  for (const { Id, HostConfig } of listed) {
    if (HostConfig.NetworkMode !== `container:${holderId}`) continue;
    const joined = await inspect(engine, Id);
    if (joined !== null && isNode(joined)) return joined;
  }
  return holder;
}

/** An engine mounts its own files into each container, from a folder that is named after the container's id. */
async function readOwnContainerId(): Promise<string | null> {
  const mounts = await readFile("/proc/self/mountinfo", "utf8").catch(() => "");
  const [, id = null] = /\/([0-9a-f]{64})\/(?:\w+\/)?(?:hostname|hosts) /.exec(mounts) ?? [];
  return id;
}

function resolveThroughMounts(mounts: Inspected["Mounts"], path: string): string {
  // The innermost mount counts, because others may be mounted below it.
  const innermost = mounts
    .filter(({ Destination }) => isWithin(Destination, path))
    .sort((a, b) => b.Destination.length - a.Destination.length)[0];
  if (innermost !== undefined) return join(innermost.Source, relative(innermost.Destination, path));
  throw new Error(`${path} is in this node's container alone: expected a volume there`);
}

function isWithin(folder: string, path: string): boolean {
  const relativePath = relative(folder, path);
  return !relativePath.startsWith("..") && !isAbsolute(relativePath);
}
