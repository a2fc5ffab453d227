/** Finds the images of services with `build`. Members build nothing, so Compose has to build them first. */
import { z } from "zod";
import { isLoopback } from "../../../../node/src/config/rpcUrls.ts";
import { DockerError, docker } from "../../../clusterAccess/docker/docker.ts";
import { readJson } from "../../../lib/readJson.ts";
import { shellWord } from "../../../lib/shellWord.ts";
import type { Service } from "./schema.ts";

/**
 * @param isNamed whether the file gives the name. A name that Compose derived means nothing in a registry.
 * @returns the image as members should get it; null if it does not exist yet
 */
export type FindBuiltImage = (
  tag: string,
  isNamed: boolean,
) => Promise<{ readonly image: string; readonly note?: string } | null>;

const inspected = z.object({ Id: z.string(), RepoDigests: z.array(z.string()).nullish() });

/** The latest build is deployed by its digest or id, because a registry may have another image under the same tag. */
export const findBuiltImage: FindBuiltImage = async (tag, isNamed) => {
  const output = await tryDocker(["image", "inspect", "--format", "{{json .}}", tag]);
  const local = readJson(output ?? "", inspected);
  if (!local.ok) {
    // The engine pushes to loopback without TLS, but this command has to be told.
    const flags = isLoopback(`http://${tag}`) && tag.includes("/") ? ["--insecure"] : [];
    const isInRegistry =
      isNamed && (await tryDocker(["manifest", "inspect", ...flags, tag])) !== null;
    return isInRegistry ? { image: tag } : null;
  }
  const repository = tag.replace(/^docker\.io\/(library\/)?|:[^/:]+$/g, "");
  const pushed = local.value.RepoDigests?.find((digest) => digest.startsWith(`${repository}@`));
  if (isNamed && pushed !== undefined) return { image: pushed };
  const note = "The built image is in no registry, so only members on this machine can run it";
  return { image: local.value.Id, note };
};

/** @returns null if the command fails */
function tryDocker(args: readonly string[]): Promise<string | null> {
  return docker(args).catch((error: unknown) => {
    if (error instanceof DockerError) return null;
    throw error;
  });
}

/** @param path the Compose file; undefined if Compose found it by itself */
export function formatBuildAdvice(
  unbuilt: readonly (readonly [string, Service])[],
  path: string | undefined,
): readonly string[] {
  const compose = path === undefined ? "docker compose" : `docker compose -f ${shellWord(path)}`;
  const names = unbuilt.map(([name]) => name);
  const unnamed = unbuilt.flatMap(([name, { image }]) => (image === undefined ? name : []));
  return [
    `build: there is no image yet for ${names.join(", ")}. Run these two commands first:`,
    `  ${compose} build ${names.join(" ")}`,
    `  ${compose} push ${names.join(" ")}`,
    "Members on this machine need only the first.",
    ...(unnamed.length > 0
      ? [`For other members, first add \`image: REGISTRY/NAME\` to ${unnamed.join(", ")}.`]
      : []),
  ];
}
