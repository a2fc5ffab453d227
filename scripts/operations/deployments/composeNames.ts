/** Under Compose, services reach each other by name. Deployments do not, so `run` warns about it. */
import type { SpecInput } from "./composeFile.ts";

type Service = {
  readonly name: string;
  /** The other services of its Compose file. */
  readonly neighbours?: readonly string[];
  /** The service's complete spec. */
  readonly fullSpec: SpecInput;
};

/**
 * These are warnings, not errors, because a value such as `redis` may not be a host name at all. A host name may also
 * be built into the image, so every project gets the advice until one of its services sets `front` or `uses`.
 */
export function findHostNameWarnings(services: readonly Service[]): readonly string[] {
  const mentions = services.flatMap(findHostMentions);
  const hasNeighbours = services.some(({ neighbours = [] }) => neighbours.length > 0);
  const isLinked = services.some(({ fullSpec }) => fullSpec.front?.length || fullSpec.uses?.length);
  if (mentions.length === 0 && (isLinked || !hasNeighbours)) return [];
  return [
    "Services do not find each other by their Compose names.",
    ...mentions,
    "Run a server with `--name api --front 9001:8000`, and its client with `--name web --uses api`.",
    "The client then finds it at api.cluster:9001. The members need FRONT_PORTS for that.",
  ];
}

function findHostMentions({ name, neighbours = [], fullSpec }: Service): readonly string[] {
  const { env = {}, entrypoint = [], command = [] } = fullSpec;
  const texts = [...Object.entries(env), ["its command", [...entrypoint, ...command].join(" ")]];
  return texts.flatMap(([setting = "", text = ""]) =>
    neighbours
      .filter(
        (neighbour) =>
          isHostIn(text, neighbour) || (text === neighbour && /host|addr|server/i.test(setting)),
      )
      .map(
        (neighbour) => `  ${name} has the host ${neighbour} in ${setting}, and will not reach it.`,
      ),
  );
}

/** Whether the name appears as the host of a URL, or before a port. */
function isHostIn(text: string, name: string): boolean {
  const hosts = text.matchAll(
    /(?:\/\/|@)([\w.-]+)(?![\w.-]|:[^/\s]*@|@)|([\w.-]+):\d+(?![^/\s]*@)/g,
  );
  return [...hosts].some(([, inUrl, beforePort]) => (inUrl ?? beforePort) === name);
}
