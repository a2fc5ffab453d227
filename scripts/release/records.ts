/** `compose/releases.json`: the image of each released commit. Releases are only ever added. */

import { createHash } from "node:crypto";
import { dirname, join } from "node:path";
import { z } from "zod";
import { writeDurably } from "../../node/src/lib/durableFile.ts";
import { readBytes, readTextIfExists } from "../../node/src/lib/textFile.ts";
import { readJson } from "../lib/readJson.ts";
import { computeComposeHash } from "./composeHash.ts";
import { formatReleaseCommand } from "./project.ts";

const sha256 = z.string().regex(/^sha256:[0-9a-f]{64}$/);

const releaseSchema = z.strictObject({
  version: z.string().min(1),
  /** Absent unless the release was made in a service's folder, whose version and commit it then has. */
  service: z
    .strictObject({
      name: z.string(),
      /** SHA-256 of the commit's dstack-cluster-*.tgz after `gzip -d`, without 0x. */
      packageHash: z.string().regex(/^[0-9a-f]{64}$/),
    })
    .optional(),
  /** 40 hex digits, or 64 in a repository that uses SHA-256. */
  gitCommit: z.string().regex(/^(?:[0-9a-f]{40}|[0-9a-f]{64})$/),
  /** Time of the commit, in seconds since the Unix epoch. The image has the same time. */
  sourceDateEpoch: z.number().int().nonnegative(),
  platform: z.string(),
  /** The base image. */
  baseImage: z.string(),
  /** As in the compose file: `name@` and the digest. */
  image: z.string(),
  /** Digest of the manifest. */
  imageDigest: sha256,
  /** Digest of the image's configuration; `null` if the release did not build the image itself. */
  imageId: sha256.nullable(),
  /** The image of `connect`, for services beside the node; absent if the release has none. */
  connect: z.strictObject({ image: z.string(), imageId: sha256.nullable() }).optional(),
  /** The template of a cluster's app-compose.json, relative to this file. */
  template: z.string(),
  /** SHA-256 of the template's bytes, without 0x. */
  templateHash: z.string().regex(/^[0-9a-f]{64}$/),
  /** The command that rebuilds the release and compares the result with this record, or why there is none. */
  reproduce: z.string(),
});
const releasesSchema = z.array(releaseSchema).readonly();

export type Release = Readonly<z.infer<typeof releaseSchema>>;

/**
 * A core release is recorded as a release of its own, beside the full release of its version. In Semantic Versioning,
 * this suffix marks another build of the same version.
 */
const coreSuffix = "+core";

export function isCoreVersion(version: string): boolean {
  return version.endsWith(coreSuffix);
}

export function toCoreVersion(version: string): string {
  return `${toPackageVersion(version)}${coreSuffix}`;
}

/** The version in the package.json of the release's commit. */
export function toPackageVersion(version: string): string {
  return isCoreVersion(version) ? version.slice(0, -coreSuffix.length) : version;
}

/** Use this in place of the field `reproduce`, in which releases up to 0.6.0 name a check even if it must fail. */
export function findCheckCommand({
  version,
  imageId,
  service,
}: Pick<Release, "version" | "imageId" | "service">): string | null {
  if (imageId === null) return null;
  // In a service's checkout, npx would run the copy that is to be checked, or download a stranger's package.
  return `${service === undefined ? "npx " : ""}dstack-cluster release --check ${version}`;
}

/** The commit of a release that a rehearsal has made up. */
export const noCommit = "00".repeat(20);

/** An image that exists only in a rehearsal. */
export function toPlaceholderImage(version: string): string {
  return `registry.example/made-up@sha256:${createHash("sha256").update(version).digest("hex")}`;
}

/** A service keeps the image of its last release unless the user chooses one, and begins with the core image. */
export function isServiceOnCore(releases: readonly Release[], full: boolean | undefined): boolean {
  const last = releases.at(-1);
  return full === undefined ? last === undefined || isCoreVersion(last.version) : !full;
}

/** The records cannot be read, or contradict what should be in them. */
export class RecordError extends Error {
  override readonly name = "RecordError";
}

/**
 * @returns oldest first; none if there is no such file
 * @throws RecordError if the file is not of this format
 */
export async function readReleases(file: string): Promise<readonly Release[]> {
  return parseReleases(readTextIfExists(file) ?? "[]", file);
}

function parseReleases(text: string, file: string): readonly Release[] {
  const parsed = readJson(text, releasesSchema);
  if (parsed.ok) return parsed.value;
  throw new RecordError(`${file} is not a record of releases: ${parsed.problem}`);
}

/** @throws RecordError naming the versions that are recorded */
export function requireRelease(releases: readonly Release[], version: string): Release {
  const match = releases.find((release) => release.version === version);
  if (match !== undefined) return match;
  const recordedVersions = releases.map((release) => release.version).join(", ");
  const { service } = releases.at(-1) ?? {};
  const isCore =
    isCoreVersion(version) || (service !== undefined && isServiceOnCore(releases, undefined));
  const command = `${formatReleaseCommand(isCore, service)} --version ${toPackageVersion(version)}`;
  throw new RecordError(
    `there is no release ${version}; recorded are: ${recordedVersions || "none"}; ` +
      `\`${command}\` makes one`,
  );
}

/**
 * Reads the template of a release's app-compose.json.
 *
 * @throws RecordError if there is no such release, or the file is not what was released
 */
export async function readTemplate(record: string, version: string): Promise<Uint8Array> {
  const { template, templateHash } = requireRelease(await readReleases(record), version);
  const path = join(dirname(record), template);
  const bytes = readBytes(path);
  const actualHash = computeComposeHash(bytes);
  if (actualHash === templateHash) return bytes;
  throw new RecordError(
    `${path} is not what was released: expected ${templateHash}, found ${actualHash}`,
  );
}

/**
 * Adds a release. A published version never changes, so a different release with the same version is refused.
 *
 * @returns `null` if exactly this release is recorded already
 * @throws RecordError naming each field that differs, with both values
 */
export function withRelease(
  releases: readonly Release[],
  release: Release,
): readonly Release[] | null {
  const recorded = releases.find(({ version }) => version === release.version);
  if (recorded === undefined) return [...releases, release];
  const fields = Object.keys(release) as (keyof Release)[];
  const differing = fields.filter(
    (field) =>
      field !== "reproduce" && formatField(recorded, field) !== formatField(release, field),
  );
  if (differing.length === 0) return null;
  const differences = differing.map(
    (field) => `${field} ${formatField(recorded, field)}, now ${formatField(release, field)}`,
  );
  throw new RecordError(
    `release ${release.version} is already recorded with different values: ${differences.join("; ")}; expected a new version`,
  );
}

export function formatField(release: Release, field: keyof Release): string {
  if (field === "service") return release.service?.name ?? "none";
  return field === "connect"
    ? (release.connect?.image ?? "none")
    : String(release[field] ?? "not known");
}

/** Replaces the file atomically, so that nobody reads a partly written file. */
export async function writeReleases(file: string, releases: readonly Release[]): Promise<void> {
  const text = `${JSON.stringify(releases, null, 2)}\n`;
  // A record that cannot be read again would stop every later command.
  parseReleases(text, `the new text of ${file}`);
  await writeDurably(file, text);
}

export function isByDigest(image: string): boolean {
  return /@sha256:[0-9a-f]{64}$/.test(image);
}
