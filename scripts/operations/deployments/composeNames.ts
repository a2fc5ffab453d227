/** Under Compose, a service's name is a host's name for the others. Among deployments it is not, and `run` says so. */
import type { SpecInput } from "./composeFile.ts";

type Service = {
  readonly name: string;
  /** The other services of its Compose file. */
  readonly neighbours?: readonly string[];
  readonly whole: SpecInput;
};

/**
 * These are warnings, not refusals: a value such as `redis` may be no host at all. A name may also stand in the image,
 * so every project gets the advice until it has a front or uses one.
 */
export function warningsOfNames(services: readonly Service[]): readonly string[] {
  const mentions = services.flatMap(mentionsIn);
  const hasNeighbours = services.some(({ neighbours = [] }) => neighbours.length > 0);
  const isLinked = services.some(({ whole }) => whole.front?.length || whole.uses?.length);
  if (mentions.length === 0 && (isLinked || !hasNeighbours)) return [];
  return [
    "Services do not find each other by their Compose names.",
    ...mentions,
    "Run a server with `--name api --front 9001:8000`, and its client with `--name web --uses api`.",
    "The client then finds it at api.cluster:9001. The members need FRONT_PORTS for that.",
  ];
}

function mentionsIn({ name, neighbours = [], whole }: Service): readonly string[] {
  const { env = {}, entrypoint = [], command = [] } = whole;
  const texts = [...Object.entries(env), ["its command", [...entrypoint, ...command].join(" ")]];
  return texts.flatMap(([place = "", text = ""]) =>
    neighbours
      .filter(
        (other) => isHostIn(text, other) || (text === other && /host|addr|server/i.test(place)),
      )
      .map((other) => `  ${name} has the host ${other} in ${place}, and will not reach it.`),
  );
}

/** Whether the name stands in a URL as its host, or before a port. */
function isHostIn(text: string, name: string): boolean {
  const hosts = text.matchAll(
    /(?:\/\/|@)([\w.-]+)(?![\w.-]|:[^/\s]*@|@)|([\w.-]+):\d+(?![^/\s]*@)/g,
  );
  return [...hosts].some(([, inUrl, beforePort]) => (inUrl ?? beforePort) === name);
}
