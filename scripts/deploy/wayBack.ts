/** Finds the release to which the operator can return if an upgrade goes wrong. */
import type { Bytes32, Deployment } from "../deploymentState/deployment.ts";
import { buildAppCompose } from "../deploymentState/files.ts";
import { isCoreVersion, readReleases } from "../release/records.ts";

/**
 * The folder names the new release from the first run on, so the hashes that are still allowed decide. Only earlier
 * releases count: a run that goes back must not recommend the release that it takes back.
 *
 * @returns advice; null unless an upgrade is under way
 */
export async function findWayBack(
  record: string,
  deployment: Parameters<typeof buildAppCompose>[1],
  previous: Deployment | null,
  formerHashes: readonly Bytes32[],
): Promise<string | null> {
  if (formerHashes.length === 0) return null;
  const versions = (await readReleases(record)).map(({ version }) => version);
  const earlier = versions.slice(0, versions.indexOf(deployment.release));
  const areAllowed = await Promise.all(
    earlier.map((release) =>
      buildAppCompose(record, { ...deployment, release }).then(
        ({ hash }) => formerHashes.includes(hash),
        // An old release may not know today's values.
        () => false,
      ),
    ),
  );
  const release =
    earlier[areAllowed.indexOf(true)] ?? earlier.find((one) => one === previous?.release);
  if (release === undefined) return null;
  const full = isCoreVersion(deployment.release) && !isCoreVersion(release) ? " --full" : "";
  return `if ${deployment.release} is at fault, go back to the earlier release: run this command with --release ${release}${full}`;
}
