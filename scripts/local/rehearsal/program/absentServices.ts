/**
 * A rehearsal runs the files that `SERVICES` names. Only a release from `release --image` may have them nowhere but in
 * its image, which no rehearsal runs.
 */
import { existsSync } from "node:fs";
import type { DeployOptions } from "../../../deploy/options.ts";
import type { Result } from "../../../lib/command.ts";
import { findServiceProject } from "../../../release/project.ts";
import { readReleases, toPackageVersion } from "../../../release/records.ts";

/** Rehearses such a release without its services, and ends with a warning. */
export async function withoutAbsentServices(
  options: DeployOptions,
  rehearse: (options: DeployOptions) => Promise<Result>,
): Promise<Result> {
  const { SERVICES = "", ...values } = options.values;
  const releases = await readReleases(options.record);
  const named = options.release ?? (findServiceProject() ? "" : (releases.at(-1)?.version ?? ""));
  const isFromElsewhere = releases.some(
    ({ version, imageId, service }) =>
      toPackageVersion(version) === toPackageVersion(named) &&
      imageId === null &&
      service === undefined,
  );
  if (!isFromElsewhere || SERVICES === "" || SERVICES.split(",").every(existsSync))
    return await rehearse(options);
  const result = await rehearse({ ...options, values });
  const warning = `warning: your service was NOT rehearsed, because ${SERVICES} is only in its image; give SERVICES a file on this machine`;
  return { ...result, text: `${result.text ?? ""}\n${warning}` };
}
