/**
 * The engine's configuration for a replica's container.
 *
 * Safety assumes: the engine and the kernel enforce a container's limits. A container has no network unless it has
 * ports or a project, no disk except its volumes unless it asks for a writable root, only the capabilities that it asks
 * for, and limits on memory, CPUs and processes. The only parts of the member that it can see are its own files, and
 * the folder with its own workload socket.
 */
import { hash } from "node:crypto";
import { posix } from "node:path";
import { sortedJson } from "../../../services/typedCall.ts";
import { type Template, templateSchema } from "../spec.ts";

export const socketMount = "/run/dstack-cluster";
const processesMax = 512;
const logBytes = { "max-size": "1m", "max-file": "2" };
/** If memory runs out, the kernel ends workloads before the node. */
const oomScoreAdjustment = 500;

/** `volume` is the engine's name for it. */
export type Mount = { readonly volume: string; readonly path: string; readonly readOnly?: true };
/** A file or folder of the deployment. `source` is its path on the engine's machine. */
export type FileMount = { readonly source: string; readonly path: string };

export type ContainerOptions = {
  readonly template: Template;
  /** The engine's name for the image. */
  readonly image: string;
  /** Folders for which the image declares volumes. */
  readonly volumes: readonly string[];
  readonly mounts: readonly Mount[];
  readonly fileMounts: readonly FileMount[];
  /** Includes the sealed variables. */
  readonly env: Readonly<Record<string, string>>;
  readonly labels: Readonly<Record<string, string>>;
  /** The folder of its workload socket, by its path on the engine's machine. */
  readonly socketFolder: string;
  /** null for no network. */
  readonly network: string | null;
  /** The addresses of this machine on which its ports are published. */
  readonly publishAddresses: readonly string[];
};

/** Identifies a replica's template in its container's label and in evidence. @returns SHA-256, 64 hex digits */
export function templateHash(spec: Template): string {
  return hash("sha256", sortedJson(templateSchema.parse(spec)));
}

/** The body of `POST /containers/create`. */
export function buildContainerConfig(replica: ContainerOptions): object {
  const { template, image, env, labels, socketFolder, network, publishAddresses } = replica;
  const { command, entrypoint = [], ports, resources, capabilities } = template;
  const memory = resources.memoryMb * 2 ** 20;
  const published = ports.map(({ port, published }) => [
    `${port}/tcp`,
    publishAddresses.map((HostIp, index) => ({
      HostIp,
      // Additional addresses get a random free port, so that they never conflict with the first address's port.
      HostPort: published === null || index > 0 ? "" : String(published),
    })),
  ]);
  const extraHosts = listExtraHosts(template);
  return {
    Image: image,
    ...(entrypoint.length === 0 ? {} : { Entrypoint: entrypoint }),
    ...(command.length === 0 ? {} : { Cmd: command }),
    Env: Object.entries(env).map(([name, value]) => `${name}=${value}`),
    Labels: labels,
    ...(template.user && { User: template.user }),
    ...(template.workingDir && { WorkingDir: template.workingDir }),
    ...(template.hostname && { Hostname: template.hostname }),
    ...(template.stopSignal && { StopSignal: template.stopSignal }),
    ...(template.stdinOpen && { OpenStdin: true }),
    ExposedPorts: Object.fromEntries(ports.map(({ port }) => [`${port}/tcp`, {}])),
    // Disable the image's own health check, which would run inside the container but never trigger a restart. For
    // the health kind `image`, the member runs that check itself.
    Healthcheck: { Test: ["NONE"] },
    HostConfig: {
      Init: true,
      ReadonlyRootfs: template.writableRoot !== true,
      CapDrop: ["ALL"],
      CapAdd: capabilities,
      SecurityOpt: ["no-new-privileges:true"],
      IpcMode: "private",
      CgroupnsMode: "private",
      Memory: memory,
      MemorySwap: memory,
      ...(template.shmMb && { ShmSize: template.shmMb * 2 ** 20 }),
      PidsLimit: processesMax,
      OomScoreAdj: oomScoreAdjustment,
      NanoCpus: Math.round(resources.cpu * 1e9),
      Ulimits: [{ Name: "core", Soft: 0, Hard: 0 }],
      NetworkMode: network ?? "none",
      PortBindings: Object.fromEntries(published),
      // The engine's resolver would send queries to the outside for the container.
      ...(network === null || template.egress ? {} : { Dns: ["127.0.0.1"] }),
      ...(extraHosts.length > 0 && { ExtraHosts: extraHosts }),
      Tmpfs: buildTmpfsMounts(replica, resources.memoryMb),
      Mounts: [
        { Type: "bind", Source: socketFolder, Target: socketMount, ReadOnly: true },
        ...replica.mounts.map(({ volume, path, readOnly }) => ({
          Type: "volume",
          Source: volume,
          Target: path,
          ...(readOnly && { ReadOnly: true }),
        })),
        ...replica.fileMounts.map(({ source, path }) => ({
          Type: "bind",
          Source: source,
          Target: path,
          ReadOnly: true,
        })),
      ],
      LogConfig: { Type: "json-file", Config: logBytes },
      // The member restarts the container itself. The engine would restart it even while the member is cut off.
      RestartPolicy: { Name: "no" },
    },
  };
}

function listExtraHosts({ uses = [], hostNames = [], hostname }: Template): readonly string[] {
  // Under Compose, a service's own names lead to itself. A program can both listen at 0.0.0.0 and connect to it.
  const ownNames = hostNames.filter((name) => name !== hostname);
  return [
    ...uses.map((name) => `${name}.cluster:host-gateway`),
    ...ownNames.map((name) => `${name}:0.0.0.0`),
  ];
}

/**
 * Returns the tmpfs mounts. With a read-only root, these include `/tmp` and the image's volumes. With a writable root,
 * the engine treats both as it does for any container, so they begin with the image's files.
 *
 * @throws Error if a volume that the image declares would hide part of a persistent volume, so that data there would be
 * lost on each restart
 */
function buildTmpfsMounts(
  { template, volumes, mounts, fileMounts }: ContainerOptions,
  memoryMb: number,
): Record<string, string> {
  const toAbsolutePaths = (paths: readonly string[]) =>
    paths.map((path) => posix.resolve("/", path));
  const executable = toAbsolutePaths(template.executable ?? []);
  const implied = template.writableRoot ? [] : ["/tmp", ...volumes];
  const folders = [...toAbsolutePaths([...implied, ...template.writable]), ...executable];
  const volumePaths = toAbsolutePaths(mounts.map(({ path }) => path));
  const mounted = [socketMount, ...volumePaths, ...fileMounts.map(({ path }) => path)];
  const declared = [...mounted, ...toAbsolutePaths(template.writable), ...executable];
  for (const path of toAbsolutePaths(volumes).filter((each) => !declared.includes(each))) {
    const parentMount = volumePaths.find((each) => path.startsWith(`${each}/`));
    if (parentMount === undefined) continue;
    throw new Error(
      `its image declares ${path} as a volume, so data there would not be on the volume at ${parentMount}: expected a volume at ${path}, or that folder in writable`,
    );
  }
  const options = `rw,nosuid,nodev,mode=1777,size=${memoryMb}m`;
  return Object.fromEntries(
    folders
      .filter((path) => !mounted.includes(path))
      .map((path) => [path, `${options},${executable.includes(path) ? "exec" : "noexec"}`]),
  );
}
