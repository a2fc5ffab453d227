/** Finds the containers of a Compose cluster by the labels that Compose sets. */

import { ChangeError } from "../../lib/failure.ts";
import { nodeName } from "../addresses.ts";
import { type ContainerDescription, describeContainers } from "./descriptions.ts";
import { docker } from "./docker.ts";

export const labels = {
  project: "com.docker.compose.project",
  service: "com.docker.compose.service",
  folder: "com.docker.compose.project.working_dir",
  /** Position among the containers of one service, from 1. */
  number: "com.docker.compose.container-number",
  /** Our own label for clones. Compose sees a clone as one more container of its node's service. */
  clone: "dstack-cluster.clone",
} as const;

/** The mount points in `compose/cluster.yaml`. */
export const paths = {
  data: "/data",
  logs: "/cluster/logs",
  sockets: "/cluster/sockets",
  contractFile: "/cluster/contract/contract.env",
} as const;

export type NodeContainer = ContainerDescription & { readonly number: number };

export type ClusterContainers = {
  /** Ascending by number. */
  readonly nodes: readonly NodeContainer[];
  readonly clones: readonly NodeContainer[];
  readonly chain: ContainerDescription;
  readonly simulator: ContainerDescription;
};

/** @throws ChangeError if the project has no such containers */
export async function findContainers(project: string): Promise<ClusterContainers> {
  return classifyContainers(
    await describeContainers(`label=${labels.project}=${project}`),
    project,
  );
}

/** @throws ChangeError if containers are missing that a cluster needs */
export function classifyContainers(
  containers: readonly ContainerDescription[],
  project: string,
): ClusterContainers {
  const isClone = (container: ContainerDescription) => container.labels[labels.clone] !== undefined;
  // Containers that Compose did not start can inherit the project and service labels from an image that Compose built,
  // but never the number label.
  const numbered = containers.filter((container) => container.labels[labels.number] !== undefined);
  const [clones, originals] = [
    containers.filter(isClone),
    numbered.filter((container) => !isClone(container)),
  ];
  const findService = (name: string) => {
    const match = originals.find((container) => container.labels[labels.service] === name);
    if (match !== undefined) return match;
    throw new ChangeError(
      `the Compose project ${project} has no ${name} container; \`docker compose ls\` lists ` +
        "the running projects, and `docker compose up --wait` starts a cluster",
    );
  };
  return {
    nodes: selectNodes(originals),
    clones: selectNodes(clones),
    chain: findService("chain"),
    simulator: findService("simulator"),
  };
}

/**
 * The names of this folder's projects that have a running container. As in Compose, COMPOSE_PROJECT_NAME selects one
 * project.
 */
export async function listProjects(folder: string): Promise<readonly string[]> {
  const filter = `label=${labels.folder}=${folder}`;
  const format = `{{.Label "${labels.project}"}}`;
  const text = await docker(["ps", "--filter", filter, "--format", format]);
  const names = [...new Set(text.split("\n").filter((name) => name !== ""))].sort();
  const { COMPOSE_PROJECT_NAME: chosen } = process.env;
  return chosen ? names.filter((name) => name === chosen) : names;
}

/** @throws ChangeError */
export function findNodeContainer({ nodes }: ClusterContainers, number: number): NodeContainer {
  const node = nodes.find((each) => each.number === number);
  if (node !== undefined) return node;
  const names = nodes.map((each) => nodeName(each.number)).join(", ");
  throw new ChangeError(`${nodeName(number)} is unknown; expected one of ${names}`);
}

/** The host name at which other members reach the node. */
export function getPeerHostName({ environment }: NodeContainer): string {
  return environment.get("PEER_ENDPOINT")?.split(":")[0] ?? "";
}

function selectNodes(containers: readonly ContainerDescription[]): readonly NodeContainer[] {
  return containers
    .flatMap((container) => {
      const [, digits] = /^node(\d+)$/.exec(container.labels[labels.service] ?? "") ?? [];
      return digits === undefined ? [] : [{ ...container, number: Number(digits) }];
    })
    .sort((a, b) => a.number - b.number);
}
