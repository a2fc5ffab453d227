/** Finds the containers of a compose project that is a cluster, by compose's labels. */

import { ChangeError } from "../../lib/failure.ts";
import { nodeName } from "../addresses.ts";
import { type Description, describeAll } from "./descriptions.ts";
import { docker } from "./docker.ts";

export const labels = {
  project: "com.docker.compose.project",
  service: "com.docker.compose.service",
  folder: "com.docker.compose.project.working_dir",
  /** Position among the containers of one service, from 1. */
  number: "com.docker.compose.container-number",
  /** Our own label for clones. To compose, a clone is one more container of its node's service. */
  clone: "dstack-cluster.clone",
} as const;

/** The mount points in `compose/cluster.yaml`. */
export const paths = {
  data: "/data",
  sockets: "/cluster/sockets",
  contractFile: "/cluster/contract/contract.env",
} as const;

export type NodePart = Description & { readonly number: number };

export type Parts = {
  /** Ascending by number. */
  readonly nodes: readonly NodePart[];
  readonly clones: readonly NodePart[];
  readonly chain: Description;
  readonly simulator: Description;
};

/** @throws ChangeError if the project has no such containers */
export async function partsOf(project: string): Promise<Parts> {
  return partsAmong(await describeAll(`label=${labels.project}=${project}`), project);
}

/** @throws ChangeError if containers are missing that a cluster needs */
export function partsAmong(all: readonly Description[], project: string): Parts {
  const isClone = (part: Description) => part.labels[labels.clone] !== undefined;
  // Other containers inherit project and service from an image that compose has built, but never a number.
  const numbered = all.filter((part) => part.labels[labels.number] !== undefined);
  const [clones, own] = [all.filter(isClone), numbered.filter((part) => !isClone(part))];
  const service = (name: string) => {
    const found = own.find((part) => part.labels[labels.service] === name);
    if (found !== undefined) return found;
    throw new ChangeError(
      `the compose project ${project} has no container of ${name}; \`docker compose ls\` shows ` +
        "what runs, `docker compose up --wait` starts a cluster",
    );
  };
  return {
    nodes: nodesAmong(own),
    clones: nodesAmong(clones),
    chain: service("chain"),
    simulator: service("simulator"),
  };
}

/** Names of this folder's projects that have a running container. COMPOSE_PROJECT_NAME picks one, as for Compose. */
export async function projectsIn(folder: string): Promise<readonly string[]> {
  const filter = `label=${labels.folder}=${folder}`;
  const format = `{{.Label "${labels.project}"}}`;
  const text = await docker(["ps", "--filter", filter, "--format", format]);
  const names = [...new Set(text.split("\n").filter((name) => name !== ""))].sort();
  const { COMPOSE_PROJECT_NAME: chosen } = process.env;
  return chosen ? names.filter((name) => name === chosen) : names;
}

/** @throws ChangeError */
export function nodeIn({ nodes }: Parts, number: number): NodePart {
  const node = nodes.find((each) => each.number === number);
  if (node !== undefined) return node;
  const names = nodes.map((each) => nodeName(each.number)).join(", ");
  throw new ChangeError(`${nodeName(number)} is unknown; expected one of ${names}`);
}

/** The name by which other members find the node. */
export function meshName({ environment }: NodePart): string {
  return environment.get("PEER_ENDPOINT")?.split(":")[0] ?? "";
}

function nodesAmong(parts: readonly Description[]): readonly NodePart[] {
  return parts
    .flatMap((part) => {
      const [, digits] = /^node(\d+)$/.exec(part.labels[labels.service] ?? "") ?? [];
      return digits === undefined ? [] : [{ ...part, number: Number(digits) }];
    })
    .sort((a, b) => a.number - b.number);
}
