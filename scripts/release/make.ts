/** Makes a release from a commit: the image, a template of app-compose.json, and the record. */
import { mkdir, mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { buildTemplate } from "./appCompose.ts";
import { listUncommitted } from "./commit.ts";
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
  findCheckCommand,
  isByDigest,
  isCoreVersion,
  RecordError,
  type Release,
  readReleases,
  readTemplate,
  toCoreVersion,
  toPackageVersion,
  toPlaceholderImage,
  withRelease,
  writeReleases,
} from "./records.ts";
import { findPullProblem } from "./registry.ts";
import { describeOmissions } from "./serviceFolder.ts";
import { type Sources, withSources } from "./sources.ts";

export type ImageSource =
  | { readonly kind: "pushed"; readonly image: string }
  | {
      readonly kind: "build";
      readonly name: string;
      readonly oci: string | null;
      readonly push?: boolean;
    }
  /** For a rehearsal, whose machines run the commit's files without an image. */
  | { readonly kind: "placeholder" };

export type ReleaseRequest = {
  readonly repository: string;
  /** The file with all releases. Generated files go beside it. */
  readonly record: string;
  /** By default, that of the commit. The suffix `+core` asks for the core image, as `isCore` does. */
  readonly version?: string | undefined;
  readonly isCore?: boolean;
  readonly revision: string;
  readonly source: ImageSource;
  /** An image of `connect` that is pushed already, for a release that builds none. */
  readonly connectImage?: string | undefined;
  /** Records an image that is pushed already even if its registry gives no response. */
  readonly despiteSilence?: boolean;
  /** `null`: the Dockerfile's own base image, by the digest of the engine's copy. */
  readonly base: string | null;
  /** Progress and warnings. */
  readonly log: (text: string) => void;
};

type Variant = Pick<Release, "version" | "baseImage">;

type MadeRelease = { readonly release: Release; readonly isNew: boolean };

type MadeImage = Pick<Release, "image" | "imageDigest" | "imageId" | "connect">;

/**
 * @returns the release, and whether it is new in the record
 * @throws RecordError if the version is recorded with other values
 * @throws Error if the commit is not of this version, or its image cannot be built or pulled
 */
export function makeRelease(request: ReleaseRequest): Promise<MadeRelease> {
  return withSources(request.repository, request.revision, async (sources) => {
    const { source, log } = request;
    if (source.kind !== "build" || source.push !== true)
      return await buildAndRecord(request, sources);
    await requireSkopeo();
    await using archives = await mkdtempDisposable(join(tmpdir(), "archives-"));
    const oci = source.oci ?? join(archives.path, "image.tar");
    const publish = async ({ version, image, connect }: Release) => {
      const tagged = `${source.name}:${version.replaceAll("+", "-")}`;
      log(`pushing ${tagged}`);
      await pushImage(oci, tagged);
      if (connect?.imageId) await pushImage(toConnectArchive(oci), `${tagged}-connect`);
      // Only a warning, because some registries let the owner publish an image only after its first push.
      const problem = await findPullProblem(image);
      if (problem !== null)
        log(`warning: no CVM can pull ${tagged} yet, because ${problem.reason}`);
    };
    return await buildAndRecord({ ...request, source: { ...source, oci } }, sources, publish);
  });
}

/** @param publish called if the release agrees with the record, and before it is recorded */
async function buildAndRecord(
  request: ReleaseRequest,
  sources: Sources,
  publish?: (release: Release) => Promise<void>,
): Promise<MadeRelease> {
  const { record, log } = request;
  const { commit, service } = sources;
  const releases = await readReleases(record);
  await warnOfUncommitted(request);
  if (service !== undefined)
    for (const line of describeOmissions(sources.folder, sources.omissions)) log(line);
  const version = chooseVersion(request, sources, releases);
  const baseImage = await chooseBaseImage(request, sources);
  log(`release ${version} of commit ${commit.id}, on ${baseImage}`);

  const image = await obtainImage(request, sources, { version, baseImage });
  const template = buildReleaseTemplate(sources, { version, image: image.image });
  const unpinned = findUnpinnedInputs(template);
  if (unpinned.length > 0) throw new Error(`compose/dstack.yaml: ${unpinned.join("; ")}`);
  const path = `releases/${version}/template.json`;
  const release: Release = {
    version,
    ...(service && { service }),
    gitCommit: commit.id,
    sourceDateEpoch: commit.epochSeconds,
    platform,
    baseImage,
    ...image,
    template: path,
    templateHash: computeComposeHash(template),
    reproduce:
      findCheckCommand({ version, service, ...image }) ??
      "nothing: `release` did not build its image",
  };
  const updatedReleases = withRelease(releases, release);
  if (updatedReleases !== null) await requirePullable(request);
  await publish?.(release);
  if (request.source.kind === "build" && request.source.oci === null)
    log(
      `warning: the image was not kept, so no CVM can pull it: repeat this with --push --commit ${commit.id}`,
    );
  // The template is written first, so that the record never names a missing file.
  const file = join(dirname(record), path);
  await mkdir(dirname(file), { recursive: true });
  await writeFile(file, template);
  if (updatedReleases !== null) await writeReleases(record, updatedReleases);
  await readTemplate(record, version);
  return { release, isNew: updatedReleases !== null };
}

export function buildReleaseTemplate(
  { composeFile, service }: Sources,
  { version, image }: Pick<Release, "version" | "image">,
): Uint8Array {
  const options = { isCore: isCoreVersion(version), hasService: service !== undefined };
  return new TextEncoder().encode(buildTemplate(composeFile, image, options));
}

async function warnOfUncommitted({ repository, revision, log }: ReleaseRequest): Promise<void> {
  const [first, ...others] = revision === "HEAD" ? await listUncommitted(repository) : [];
  const more = others.length === 0 ? "" : ` and ${others.length} more`;
  if (first !== undefined)
    log(`warning: the release lacks your uncommitted changes of ${first}${more}`);
}

/** Also refuses a release that cannot be made, before the build takes minutes. */
function chooseVersion(
  request: ReleaseRequest,
  sources: Sources,
  releases: readonly Release[],
): string {
  const { commit, dockerfile, service } = sources;
  const named = request.version ?? sources.version;
  const version = request.isCore === true ? toCoreVersion(named) : named;
  // A node logs the version in its package.json, so that version must equal the release's.
  const expected = toPackageVersion(version);
  if (sources.version !== expected) {
    throw new Error(
      `package.json of commit ${commit.id} has version ${sources.version}; expected ${expected}: ` +
        `run \`npm version ${expected} --no-git-tag-version\`, and commit the change`,
    );
  }
  if (isCoreVersion(version) && service === undefined && !/ AS core$/m.test(dockerfile.text))
    throw new Error(`commit ${commit.id} has no core image; expected a commit of 0.4.0 or later`);
  if (
    service !== undefined &&
    request.source.kind !== "pushed" &&
    !/^[ \t]*(?i:ARG)[ \t]+VARIANT\b/m.test(dockerfile.text)
  ) {
    const template = "node_modules/dstack-cluster/dist/scripts/new/template";
    throw new Error(
      `the Dockerfile of commit ${commit.id} has no ARG VARIANT, like those before 0.7.0, of which two builds differ. ` +
        `Update dstack-cluster, run \`cp ${template}/{Dockerfile,.dockerignore} .\`, and commit the change`,
    );
  }
  const { gitCommit = commit.id } = releases.find((each) => each.version === version) ?? {};
  if (gitCommit === commit.id) return version;
  throw new RecordError(
    `release ${version} is already recorded for commit ${gitCommit}; expected a new version: run \`npm version patch\`, and commit it. To push that release again, add --commit ${gitCommit}`,
  );
}

async function chooseBaseImage(
  { base, source, log }: ReleaseRequest,
  { dockerfile }: Sources,
): Promise<string> {
  const requestedImage = base ?? findBaseImage(dockerfile.text);
  if (source.kind !== "build") return requestedImage;
  const pinned = await pinBaseImage(requestedImage);
  if (!isByDigest(pinned)) {
    log(
      `warning: ${requestedImage} has no digest: only an engine that has exactly this image can reproduce the build`,
    );
  }
  return pinned;
}

async function obtainImage(
  { source, connectImage }: ReleaseRequest,
  sources: Sources,
  variant: Variant,
): Promise<MadeImage> {
  const given =
    connectImage === undefined ? {} : { connect: { image: connectImage, imageId: null } };
  if (source.kind !== "build") {
    const image = source.kind === "pushed" ? source.image : toPlaceholderImage(variant.version);
    return { image, imageDigest: parseImageDigest(image), imageId: null, ...given };
  }
  const { node, connect } = await buildSources(sources, variant, source.oci);
  const toImageFields = ({ digest, imageId }: ImageIdentity) => ({
    image: `${source.name}@${digest}`,
    imageId,
  });
  return {
    ...toImageFields(node),
    imageDigest: node.digest,
    ...(connect === null ? given : { connect: toImageFields(connect) }),
  };
}

/** A recorded version never changes, so a wrong digest would use it up, and a paid CVM would be the first to notice. */
async function requirePullable({
  source,
  connectImage,
  despiteSilence,
}: ReleaseRequest): Promise<void> {
  if (source.kind === "placeholder") return;
  for (const image of [source.kind === "pushed" ? source.image : undefined, connectImage]) {
    const problem = image === undefined ? null : await findPullProblem(image);
    if (problem === null || (despiteSilence === true && !problem.isCertain)) continue;
    const remedy = problem.isCertain
      ? ""
      : "; if only your CVMs can reach it, add --despite-silence";
    throw new Error(`${image} cannot be pulled, because ${problem.reason}${remedy}`);
  }
}

/**
 * @param oci the path for the node image's archive; the archive of `connect` is written next to it
 * @returns `connect` is null for a commit that has no such image
 */
export function buildSources(
  { folder, commit, dockerfile, service }: Sources,
  { version, baseImage }: Variant,
  oci: string | null,
): Promise<BuiltImages> {
  const variant = isCoreVersion(version) ? "core" : "node";
  const sources = {
    context: folder,
    dockerfile: dockerfile.path,
    baseImage,
    epochSeconds: commit.epochSeconds,
  };
  if (service !== undefined)
    return buildImages(sources, { target: "service", variant, archive: oci }, null);
  const archive = oci === null ? null : toConnectArchive(oci);
  const connect = / AS connect$/m.test(dockerfile.text)
    ? ({ target: "connect", archive } as const)
    : null;
  return buildImages(sources, { target: variant, archive: oci }, connect);
}

function toConnectArchive(archive: string): string {
  return archive.replace(/(\.tar)?$/, "-connect$1");
}
