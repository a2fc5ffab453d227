/** Runs a part of this node's own code in a container next to it, with the node's user: its guard, or a relay. */
import { existsSync } from "node:fs";
import { realpath } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import type { WorkloadHost } from "./containers.ts";
import type { Engine } from "./engine.ts";
import type { OwnContainer } from "./machine.ts";
import { ignoreStatus } from "./networks.ts";

/**
 * The heap fits the engine's longest container list, both as text and parsed, plus the garbage from the previous list.
 */
export const helperNodeFlags = ["--max-old-space-size=80", "--max-semi-space-size=1"];
const libraryFolders = ["/lib", "/lib64", "/usr"];

type HelperOptions = {
  /** The program's path, and its arguments. */
  readonly command: readonly string[];
  /** Its working folder, which it shares with the node. */
  readonly folder: string;
  /** Other paths that it shares with the node. */
  readonly sharedPaths?: readonly string[];
};

/** The body of `POST /containers/create`, without labels. The container has no network. */
export async function buildHelperConfig(
  { engine, machine }: Pick<WorkloadHost, "engine" | "machine">,
  { command, folder, sharedPaths = [] }: HelperOptions,
) {
  const { ownContainer, toEnginePath } = machine;
  const { image, user, capabilities, groups } = ownContainer ?? (await describeThisProcess(engine));
  return {
    Image: image,
    User: user,
    Entrypoint: [process.execPath],
    WorkingDir: folder,
    Cmd: [...helperNodeFlags, ...command],
    Healthcheck: { Test: ["NONE"] },
    HostConfig: {
      RestartPolicy: { Name: "on-failure" },
      NetworkMode: "none",
      ReadonlyRootfs: true,
      Init: true,
      CapDrop: ["ALL"],
      CapAdd: capabilities,
      GroupAdd: groups,
      SecurityOpt: ["no-new-privileges:true"],
      Mounts: [
        ...(ownContainer === null ? await listProgramMounts() : []),
        ...[...sharedPaths, folder].map((path) => ({
          Type: "bind",
          Source: toEnginePath(path),
          Target: path,
        })),
      ],
    },
  };
}

/** The end of a tar archive, and so an empty archive. */
const emptyArchive = Buffer.alloc(1_024);

/**
 * Returns a helper's container settings for a node that does not run in a container. The image is empty and created
 * locally, so no registry is needed.
 */
async function describeThisProcess(engine: Engine): Promise<OwnContainer> {
  const query = { fromSrc: "-", repo: "dstack-cluster-guard" };
  // Reuse the existing image. Each new image would take over the name, and leave the previous image dangling.
  const existingImage = await engine
    .json("GET", `/images/${query.repo}/json`)
    .catch(ignoreStatus(404));
  if (existingImage === null)
    await engine.bytes("POST", "/images/create", { query, body: emptyArchive });
  const user = `${process.getuid?.() ?? 0}:${process.getgid?.() ?? 0}`;
  const groups = (process.getgroups?.() ?? []).map(String);
  // DAC_OVERRIDE lets a helper read other users' files, as root can outside a container.
  return { image: query.repo, user, capabilities: ["DAC_OVERRIDE"], groups };
}

/** Returns read-only mounts of the folders that a helper needs: its code, its packages, and the system's libraries. */
async function listProgramMounts(): Promise<readonly object[]> {
  const programPaths = await Promise.all(
    [process.execPath, fileURLToPath(import.meta.url)].map((path) => realpath(path)),
  );
  const folders = new Set([
    ...programPaths.map((path) => `/${path.split("/")[1]}`),
    ...libraryFolders,
  ]);
  return [...folders]
    .filter((path) => existsSync(path))
    .map((path) => ({ Type: "bind", Source: path, Target: path, ReadOnly: true }));
}
