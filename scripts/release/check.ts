/** Compares the record of a release with a new build, and with the template file that the record names. */

import { dirname, join } from "node:path";
import { readBytes } from "../../node/src/lib/textFile.ts";
import { computeComposeHash, parseAppCompose } from "./composeHash.ts";
import { parseImageDigest } from "./image.ts";
import { buildReleaseTemplate, buildSources } from "./make.ts";
import { findChangedFields } from "./providerFile.ts";
import { isByDigest, type Release, toPackageVersion } from "./records.ts";
import { hasMeasuredService } from "./serviceNames.ts";
import { type Sources, withSources } from "./sources.ts";

export type Check = { readonly what: string; readonly expected: string; readonly found: string };

export type CheckRequest = {
  readonly repository: string;
  readonly record: string;
  readonly release: Release;
  /** Where to write the built image as an OCI archive; `null` to skip writing it. */
  readonly oci: string | null;
  readonly log: (text: string) => void;
};

/**
 * @returns every value that was compared; the release is reproduced if none differs
 * @throws Error if its commit is not here, or cannot be built
 */
export function checkRelease(request: CheckRequest): Promise<readonly Check[]> {
  const { repository, record, release, oci, log } = request;
  const { baseImage, imageId, connect } = release;
  if (imageId === null)
    log(
      "warning: this release was recorded with --image, so its commit may not be the image's source",
    );
  else if (!isByDigest(baseImage))
    log(`warning: ${baseImage} is recorded without digest: another one gives another image`);
  return withSources(repository, release.gitCommit, async (sources) => {
    log(`building commit ${sources.commit.id} on ${baseImage}`);
    const built = await buildSources(sources, release, oci);
    // A service builds no image of connect, so it can only name one.
    const connectImage = sources.service === undefined ? connect?.image : undefined;
    return [
      ...checkService(sources, release),
      { what: "image digest", expected: release.imageDigest, found: built.node.digest },
      ...(imageId === null
        ? []
        : [{ what: "image id", expected: imageId, found: built.node.imageId }]),
      ...(connectImage === undefined
        ? []
        : [
            {
              what: "connect's digest",
              expected: parseImageDigest(connectImage),
              found: built.connect?.digest ?? "none",
            },
          ]),
      ...checkTemplate(join(dirname(record), release.template), sources, release),
    ];
  });
}

export function isReproduced(checks: readonly Check[]): boolean {
  return checks.every(({ expected, found }) => expected === found);
}

function checkService({ service, version }: Sources, release: Release): readonly Check[] {
  if (service === undefined && release.service === undefined) return [];
  const { name = "none", packageHash = "none" } = release.service ?? {};
  return [
    {
      what: "service",
      expected: `${name} ${toPackageVersion(release.version)}`,
      found: `${service?.name ?? "none"} ${version}`,
    },
    { what: "package hash", expected: packageHash, found: service?.packageHash ?? "none" },
  ];
}

/** Any field of the template could run other code, so all of it must follow from the commit and the image. */
function checkTemplate(file: string, sources: Sources, release: Release): readonly Check[] {
  const bytes = readBytes(file);
  const recorded = parseAppCompose(bytes);
  const { docker_compose_file, public_logs } = recorded;
  const templateImage = /^\s*image: (\S+)$/m.exec(String(docker_compose_file))?.[1] ?? "none";
  const [name] = release.image.split("@");
  const image = `${name}@${release.imageDigest}`;
  const rebuilt = parseAppCompose(
    buildReleaseTemplate(sources, { version: release.version, image }),
  );
  // Templates before 0.3.0 had public logs, and no measured service.
  const isOld = !hasMeasuredService(sources.composeFile);
  const changed = findChangedFields(recorded, isOld ? { ...rebuilt, public_logs } : rebuilt);
  return [
    { what: "template hash", expected: release.templateHash, found: computeComposeHash(bytes) },
    { what: "its image", expected: release.image, found: templateImage },
    { what: "its changes", expected: "none", found: changed.join(", ") || "none" },
  ];
}
