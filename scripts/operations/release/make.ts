/** Makes a release from a commit: the image, a template of app-compose.json, and the record. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { z } from "zod";
import { makeFolder } from "../../../node/src/lib/folder.ts";
import { buildTemplate } from "./appCompose.ts";
import { type Commit, exportCommit, readCommit, readFileAtCommit } from "./commit.ts";
import { computeComposeHash, findUnpinnedInputs } from "./composeHash.ts";
import {
  type BuiltImages,
  buildImages,
  findBaseImage,
  parseImageDigest,
  pinBaseImage,
  platform,
} from "./image.ts";
import type { ImageIdentity } from "./oci.ts";
import { pushImage, requireSkopeo } from "./push.ts";
import {
  isByDigest,
  isCoreVersion,
  type Release,
  readReleases,
  toPackageVersion,
  withRelease,
  writeReleases,
} from "./records.ts";

export type ImageSource =
  | { readonly kind: "pushed"; readonly image: string; readonly connect?: string | undefined }
  | {
      readonly kind: "build";
      readonly name: string;
      readonly oci: string | null;
      readonly push?: boolean;
    };

export type ReleaseRequest = {
  readonly repository: string;
  /** The file with all releases. Generated files go beside it. */
  readonly record: string;
  /** With the suffix `+core` for a release of the core image. */
  readonly version: string;
  readonly revision: string;
  readonly source: ImageSource;
  /** `null`: the Dockerfile's own base image, by the digest of the engine's copy. */
  readonly base: string | null;
  /** Progress and warnings. */
  readonly log: (text: string) => void;
};

type BuildSources = {
  readonly repository: string;
  readonly commit: Commit;
  readonly baseImage: string;
  /** Whether the nodes run the core image. */
  readonly isCore: boolean;
};

type MadeRelease = { readonly release: Release; readonly isNew: boolean };

type MadeImage = Pick<Release, "image" | "imageDigest" | "imageId" | "connect">;

const packageSchema = z.object({ version: z.string() });

/**
 * @returns the release, and whether it is new in the record
 * @throws RecordError if the version is recorded with other values
 * @throws Error if the commit is not of this version, or its image cannot be built
 */
export async function makeRelease(request: ReleaseRequest): Promise<MadeRelease> {
  const { source } = request;
  if (source.kind === "pushed" || source.push !== true) return await buildAndRecord(request);
  await requireSkopeo();
  const folder = await mkdtemp(join(tmpdir(), "archives-"));
  try {
    const oci = source.oci ?? join(folder, "image.tar");
    const publish = async ({ version, connect }: Release) => {
      const image = `${source.name}:${version.replace("+", "-")}`;
      request.log(`pushing ${image}`);
      await pushImage(oci, image);
      if (connect !== undefined) await pushImage(toConnectArchive(oci), `${image}-connect`);
    };
    return await buildAndRecord({ ...request, source: { ...source, oci } }, publish);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** @param publish called if the release agrees with the record, and before it is recorded */
async function buildAndRecord(
  request: ReleaseRequest,
  publish?: (release: Release) => Promise<void>,
): Promise<MadeRelease> {
  const { repository, record, version, revision, source, log } = request;
  const releases = await readReleases(record);
  const commit = await readCommit(repository, revision);
  await requireVersion(repository, commit, toPackageVersion(version));
  const isCore = isCoreVersion(version);
  if (isCore) await requireCoreTarget(repository, commit);
  const baseImage = await chooseBaseImage(request, commit);
  log(`release ${version} of commit ${commit.id}, on ${baseImage}`);

  const image = await obtainImage({ repository, commit, baseImage, isCore }, source);
  const composeFile = await readFileAtCommit(repository, commit, "compose/dstack.yaml");
  const template = new TextEncoder().encode(buildTemplate(composeFile, image.image, { isCore }));
  const unpinned = findUnpinnedInputs(template);
  if (unpinned.length > 0) throw new Error(`compose/dstack.yaml: ${unpinned.join("; ")}`);
  const path = `releases/${version}/template.json`;
  const release: Release = {
    version,
    gitCommit: commit.id,
    sourceDateEpoch: commit.epochSeconds,
    platform,
    baseImage,
    ...image,
    template: path,
    templateHash: computeComposeHash(template),
    reproduce: `npx dstack-cluster release --check ${version}`,
  };
  const updatedReleases = withRelease(releases, release);
  await publish?.(release);
  // The template is written first, so that the record never names a missing file.
  const file = join(dirname(record), path);
  await makeFolder(dirname(file));
  await writeFile(file, template);
  if (updatedReleases !== null) await writeReleases(record, updatedReleases);
  return { release, isNew: updatedReleases !== null };
}

/** The version in the committed package.json. */
export async function readVersion(repository: string, commit: Commit): Promise<string> {
  const text = await readFileAtCommit(repository, commit, "package.json");
  return packageSchema.parse(JSON.parse(text)).version;
}

/** A node logs the version in its package.json, so that version must equal the release's. */
async function requireVersion(repository: string, commit: Commit, version: string): Promise<void> {
  const packageVersion = await readVersion(repository, commit);
  if (packageVersion === version) return;
  throw new Error(
    `package.json of commit ${commit.id} has version ${packageVersion}; expected ${version}: ` +
      `run \`npm version ${version} --no-git-tag-version\`, and commit the change`,
  );
}

async function requireCoreTarget(repository: string, commit: Commit): Promise<void> {
  if (/ AS core$/m.test(await readFileAtCommit(repository, commit, "compose/Dockerfile"))) return;
  throw new Error(`commit ${commit.id} has no core image; expected a commit of 0.4.0 or later`);
}

async function chooseBaseImage(
  { repository, base, source, log }: ReleaseRequest,
  commit: Commit,
): Promise<string> {
  const requestedImage =
    base ?? findBaseImage(await readFileAtCommit(repository, commit, "compose/Dockerfile"));
  const pinned = source.kind === "pushed" ? requestedImage : await pinBaseImage(requestedImage);
  if (!isByDigest(pinned)) {
    log(
      `warning: ${requestedImage} has no digest: only an engine that has exactly this image can reproduce the build`,
    );
  }
  return pinned;
}

async function obtainImage(from: BuildSources, source: ImageSource): Promise<MadeImage> {
  if (source.kind === "pushed") {
    const { image, connect } = source;
    const connectFields =
      connect === undefined ? {} : { connect: { image: connect, imageId: null } };
    return { image, imageDigest: parseImageDigest(image), imageId: null, ...connectFields };
  }
  const { node, connect } = await buildCommit(from, source.oci);
  const toImageFields = ({ digest, imageId }: ImageIdentity) => ({
    image: `${source.name}@${digest}`,
    imageId,
  });
  return {
    ...toImageFields(node),
    imageDigest: node.digest,
    ...(connect === null ? {} : { connect: toImageFields(connect) }),
  };
}

/**
 * Builds from the commit's own files, so that untracked or uncommitted files cannot affect the image.
 *
 * @param oci the path for the node image's archive; the archive of `connect` is written next to it
 * @returns `connect` is null for a commit that has no such image
 */
export async function buildCommit(from: BuildSources, oci: string | null): Promise<BuiltImages> {
  const folder = await mkdtemp(join(tmpdir(), "release-"));
  const context = join(folder, "sources");
  try {
    await exportCommit(from.repository, from.commit, context);
    const { baseImage, commit } = from;
    const sources = { context, baseImage, epochSeconds: commit.epochSeconds };
    const target = from.isCore ? "core" : "node";
    const dockerfile = await readFileAtCommit(from.repository, commit, "compose/Dockerfile");
    const archive = oci === null ? null : toConnectArchive(oci);
    const connect = / AS connect$/m.test(dockerfile)
      ? ({ target: "connect", archive } as const)
      : null;
    return await buildImages(sources, { target, archive: oci }, connect);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

function toConnectArchive(archive: string): string {
  return archive.replace(/(\.tar)?$/, "-connect$1");
}
