/** Builds the project's images so that another build of the same sources gives the same digest. */

import { randomBytes } from "node:crypto";
import { mkdir, mkdtempDisposable, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { z } from "zod";
import { type ImageIdentity, writeLayout } from "./oci.ts";
import { isByDigest } from "./records.ts";
import { run } from "./tools.ts";

/** TDX exists only on this platform. */
export const platform = "linux/amd64";

export type ImageSources = {
  /** The root of the project's files. */
  readonly context: string;
  readonly dockerfile: string;
  /** The base image. If it is not named by digest, only an engine that already has it can reproduce the build. */
  readonly baseImage: string;
  /** Seconds since the Unix epoch, for the times in the image's configuration. */
  readonly epochSeconds: number;
};

/** The targets that are released. A service's Dockerfile has only the last one. */
export type Target = "node" | "core" | "connect" | "service";

const baseImagePattern = /^[ \t]*(?i:ARG)[ \t]+NODE_IMAGE=["']?([^\s"']+)/m;
const digestsSchema = z.array(z.string()).nullable();

export type ImageRequest = {
  readonly target: Target;
  /** The node in a service's image. */
  readonly variant?: "node" | "core";
  /** Where to write the image as an OCI archive, to be pushed; `null` to skip writing it. */
  readonly archive: string | null;
};

export type BuiltImages = { readonly node: ImageIdentity; readonly connect: ImageIdentity | null };

/**
 * Builds without cache, so that layers of an earlier build cannot hide a difference.
 *
 * @throws Error with the end of the build's log
 */
export async function buildImages(
  sources: ImageSources,
  node: ImageRequest,
  connect: ImageRequest | null,
): Promise<BuiltImages> {
  const nodeTag = `dstack-cluster:release-${randomBytes(6).toString("hex")}`;
  const connectTag = `${nodeTag}-connect`;
  const tags = connect === null ? [nodeTag] : [nodeTag, connectTag];
  await using scratch = await mkdtempDisposable(join(tmpdir(), "image-"));
  try {
    await buildTarget(sources, node, nodeTag);
    if (connect !== null) await buildTarget(sources, connect, connectTag);
    const saved = await saveImages(tags, scratch.path);
    return {
      node: await exportImage(saved, nodeTag, node),
      connect: connect === null ? null : await exportImage(saved, connectTag, connect),
    };
  } finally {
    await run("docker", ["image", "rm", "--force", ...tags]);
  }
}

async function buildTarget(
  { context, dockerfile, baseImage, epochSeconds }: ImageSources,
  { target, variant }: ImageRequest,
  tag: string,
): Promise<void> {
  await run("docker", [
    ...["buildx", "build", "--no-cache", "--load", "--platform", platform],
    // Build attestations would be saved with the image, and they contain the time of the build.
    ...["--provenance=false", "--sbom=false"],
    ...["--build-arg", `NODE_IMAGE=${baseImage}`],
    ...["--build-arg", `SOURCE_DATE_EPOCH=${epochSeconds}`],
    ...(variant === undefined ? [] : ["--build-arg", `VARIANT=${variant}`]),
    ...["--target", target],
    ...["--file", dockerfile, "--tag", tag, context],
  ]);
}

/**
 * The images share the base image's layers, which the engine packs only once for one command.
 *
 * @returns a new folder in `folder`, with the unpacked output
 */
async function saveImages(tags: readonly string[], folder: string): Promise<string> {
  const file = join(folder, "saved.tar");
  const saved = join(folder, "saved");
  await run("docker", ["image", "save", "--output", file, ...tags]);
  await mkdir(saved);
  await run("tar", ["-xf", file, "-C", saved]);
  await rm(file);
  return saved;
}

async function exportImage(
  saved: string,
  tag: string,
  { target, archive }: ImageRequest,
): Promise<ImageIdentity> {
  const layout = `${saved}-${target}`;
  const identity = await writeLayout(saved, tag, layout);
  if (archive !== null) {
    const layoutEntries = ["blobs", "index.json", "oci-layout"];
    await run("tar", ["-cf", resolve(archive), "-C", layout, ...layoutEntries]);
  }
  return identity;
}

/** @throws Error when the Dockerfile names no base */
export function findBaseImage(dockerfile: string): string {
  const [, image] = baseImagePattern.exec(dockerfile) ?? [];
  if (image !== undefined) return image;
  throw new Error("the Dockerfile names no base image: expected ARG NODE_IMAGE=…");
}

/**
 * Pins an image to the digest of the engine's copy, which is pulled if there is none. So the tag must name an exact
 * version of Node.js: an engine keeps its copy of a moving tag for ever.
 *
 * @returns the image with its digest; unchanged if the image was built locally and is in no registry
 */
export async function pinBaseImage(image: string): Promise<string> {
  if (isByDigest(image)) return image;
  const inspect = () =>
    run("docker", ["image", "inspect", "--format={{json .RepoDigests}}", image]);
  const digests = await inspect().catch(async () => {
    await run("docker", ["pull", "--quiet", "--platform", platform, image]);
    return inspect();
  });
  const repository = image.replace(/:[^/:]*$/, "");
  const repoDigest = digestsSchema
    .parse(JSON.parse(digests))
    ?.find((digest) => digest.startsWith(`${repository}@`));
  return repoDigest === undefined ? image : `${image}${repoDigest.slice(repository.length)}`;
}

/** @param image `name@sha256:…` */
export function parseImageDigest(image: string): string {
  return image.slice(image.indexOf("@") + 1);
}
