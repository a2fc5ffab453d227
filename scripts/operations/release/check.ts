/** Compares the record of a release with a new build, and with the template file that the record names. */

import { dirname, join } from "node:path";
import { readBytes } from "../../../node/src/lib/textFile.ts";
import { readCommit } from "./commit.ts";
import { computeComposeHash, parseAppCompose } from "./composeHash.ts";
import { parseImageDigest } from "./image.ts";
import { buildCommit } from "./make.ts";
import {
  isByDigest,
  isCoreVersion,
  type Release,
  readReleases,
  requireRelease,
} from "./records.ts";

export type Check = { readonly what: string; readonly expected: string; readonly found: string };

export type CheckRequest = {
  readonly repository: string;
  readonly record: string;
  readonly version: string;
  /** Where to write the built image as an OCI archive; `null` to skip writing it. */
  readonly oci: string | null;
  readonly log: (text: string) => void;
};

/**
 * @returns every value that was compared; the release is reproduced if none differs
 * @throws RecordError if there is no such release
 * @throws Error if its commit is not here, or cannot be built
 */
export async function checkRelease(request: CheckRequest): Promise<readonly Check[]> {
  const { repository, record, version, oci, log } = request;
  const release = requireRelease(await readReleases(record), version);
  const commit = await readCommit(repository, release.gitCommit);
  log(`building commit ${commit.id} on ${release.baseImage}`);
  if (!isByDigest(release.baseImage)) {
    log(
      `warning: ${release.baseImage} is recorded without digest: another one gives another image`,
    );
  }
  const from = { repository, commit, baseImage: release.baseImage, isCore: isCoreVersion(version) };
  const built = await buildCommit(from, oci);
  const { imageId, connect } = release;
  return [
    { what: "image digest", expected: release.imageDigest, found: built.node.digest },
    ...(imageId === null
      ? []
      : [{ what: "image id", expected: imageId, found: built.node.imageId }]),
    ...(connect === undefined
      ? []
      : [
          {
            what: "connect's digest",
            expected: parseImageDigest(connect.image),
            found: built.connect?.digest ?? "none",
          },
        ]),
    ...(await checkFile(join(dirname(record), release.template), release)),
  ];
}

export function isReproduced(checks: readonly Check[]): boolean {
  return checks.every(({ expected, found }) => expected === found);
}

async function checkFile(file: string, release: Release): Promise<readonly Check[]> {
  const bytes = readBytes(file);
  const { docker_compose_file } = parseAppCompose(bytes);
  const templateImage = /^\s*image: (\S+)$/m.exec(String(docker_compose_file))?.[1] ?? "none";
  return [
    { what: "template hash", expected: release.templateHash, found: computeComposeHash(bytes) },
    { what: "its image", expected: release.image, found: templateImage },
  ];
}
