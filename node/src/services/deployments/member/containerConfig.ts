/**
 * The engine's configuration for a replica's container.
 *
 * Safety assumes: engine and kernel enforce a container's limits. It gets no network unless it has ports, no disk but its
 * volumes, only the capabilities that it asks for, and limited memory, processors and processes. All that it sees of
 * the member is the folder with its own workload socket.
 */
import { hash } from "node:crypto";
import { posix } from "node:path";
import { sortedJson } from "../../typedCall.ts";
import { type Template, templateSchema } from "../spec.ts";

export const socketMount = "/run/dstack-cluster";
const processesMax = 512;
const logBytes = { "max-size": "1m", "max-file": "2" };
/** If memory runs out, the kernel ends workloads before the node. */
const oomScoreAdjustment = 500;

/** `volume` is the engine's name for it. */
export type Mount = { readonly volume: string; readonly path: string };

export type ContainerOptions = {
  readonly template: Template;
  /** The engine's name for the image. */
  readonly image: string;
  /** Folders for which the image declares volumes. */
  readonly volumes: readonly string[];
  readonly mounts: readonly Mount[];
  /** Includes the sealed variables. */
  readonly env: Readonly<Record<string, string>>;
  readonly labels: Readonly<Record<string, string>>;
  /** The folder of its workload socket, by its path on the engine's machine. */
  readonly socketFolder: string;
  /** null for no network. */
  readonly network: string | null;
  /** The addresses of this machine on which its ports are published. */
  readonly publishedAt: readonly string[];
};

/** Identifies a replica's template in its container's label and in evidence. @returns SHA-256, 64 hex digits */
export function templateHash(spec: Template): string {
  return hash("sha256", sortedJson(templateSchema.parse(spec)));
}

/** The body of `POST /containers/create`. */
export function buildContainerConfig(replica: ContainerOptions): object {
  const { template, image, env, labels, socketFolder, network, publishedAt } = replica;
  const { command, entrypoint = [], ports, resources, capabilities } = template;
  const memory = resources.memoryMb * 2 ** 20;
  const published = ports.map(({ port, published }) => [
    `${port}/tcp`,
    publishedAt.map((HostIp, at) => ({
      HostIp,
      // A free port for each further address, so that it never takes the first one's.
      HostPort: published === null || at > 0 ? "" : String(published),
    })),
  ]);
  return {
    Image: image,
    ...(entrypoint.length === 0 ? {} : { Entrypoint: entrypoint }),
    ...(command.length === 0 ? {} : { Cmd: command }),
    Env: Object.entries(env).map(([name, value]) => `${name}=${value}`),
    Labels: labels,
    ExposedPorts: Object.fromEntries(ports.map(({ port }) => [`${port}/tcp`, {}])),
    // The image's own check would run inside the container, but restart nothing.
    Healthcheck: { Test: ["NONE"] },
    HostConfig: {
      Init: true,
      ReadonlyRootfs: true,
      CapDrop: ["ALL"],
      CapAdd: capabilities,
      SecurityOpt: ["no-new-privileges:true"],
      IpcMode: "private",
      CgroupnsMode: "private",
      Memory: memory,
      MemorySwap: memory,
      PidsLimit: processesMax,
      OomScoreAdj: oomScoreAdjustment,
      NanoCpus: Math.round(resources.cpu * 1e9),
      Ulimits: [{ Name: "core", Soft: 0, Hard: 0 }],
      NetworkMode: network ?? "none",
      PortBindings: Object.fromEntries(published),
      // The engine's resolver would send queries to the outside for the container.
      ...(network === null || template.egress ? {} : { Dns: ["127.0.0.1"] }),
      ...(template.uses && {
        ExtraHosts: template.uses.map((name) => `${name}.cluster:host-gateway`),
      }),
      Tmpfs: buildTmpfsMounts(replica, resources.memoryMb),
      Mounts: [
        { Type: "bind", Source: socketFolder, Target: socketMount, ReadOnly: true },
        ...replica.mounts.map(({ volume, path }) => ({
          Type: "volume",
          Source: volume,
          Target: path,
        })),
      ],
      LogConfig: { Type: "json-file", Config: logBytes },
      // The member restarts it. The engine would do so even while the member is cut off.
      RestartPolicy: { Name: "no" },
    },
  };
}

/**
 * In-memory folders: `/tmp`, and all others that the container may write to.
 *
 * @throws Error if one of the image's would hide a part of a volume, so that each restart loses its data
 */
function buildTmpfsMounts(
  { template, volumes, mounts }: ContainerOptions,
  memoryMb: number,
): Record<string, string> {
  const resolved = (paths: readonly string[]) => paths.map((path) => posix.resolve("/", path));
  const executable = resolved(template.executable ?? []);
  const folders = ["/tmp", ...resolved([...template.writable, ...volumes]), ...executable];
  const onDisk = resolved(mounts.map(({ path }) => path));
  const mounted = [socketMount, ...onDisk];
  const declared = [...mounted, ...resolved(template.writable), ...executable];
  for (const path of resolved(volumes).filter((each) => !declared.includes(each))) {
    const parentMount = onDisk.find((each) => path.startsWith(`${each}/`));
    if (parentMount === undefined) continue;
    throw new Error(
      `its image declares ${path} as a volume, so data there would be in memory, not on the volume at ${parentMount}: expected a volume at ${path}, or that folder in writable`,
    );
  }
  const options = `rw,nosuid,nodev,mode=1777,size=${memoryMb}m`;
  return Object.fromEntries(
    folders
      .filter((path) => !mounted.includes(path))
      .map((path) => [path, `${options},${executable.includes(path) ? "exec" : "noexec"}`]),
  );
}
