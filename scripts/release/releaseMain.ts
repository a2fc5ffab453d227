/** Records a release from a commit, or compares a recorded release with a new build. */

import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { columns } from "../lib/columns.ts";
import { exitCodes, type Result, UsageError } from "../lib/command.ts";
import { projectRoot } from "../lib/projectRoot.ts";
import { shellWord } from "../lib/shellWord.ts";
import { printError } from "../lib/terminal.ts";
import { type Check, checkRelease, isReproduced } from "./check.ts";
import { type ImageSource, makeRelease } from "./make.ts";
import { findServiceProject, serviceFile } from "./project.ts";
import {
  formatField,
  isServiceOnCore,
  type Release,
  readReleases,
  requireRelease,
  toCoreVersion,
} from "./records.ts";
import { parseReleaseOptions, type ReleaseOptions } from "./releaseCli.ts";

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseReleaseOptions(args);
  const repository = options.rehearsed ?? findRepository();
  return await (options.check === undefined
    ? recordRelease(options, repository)
    : compareRelease(options, repository, options.check));
}

/** The current folder decides what is released, however the command is installed. @throws UsageError */
function findRepository(): string {
  const { folder } = findServiceProject() ?? {};
  if (folder === process.cwd()) return folder;
  if (folder !== undefined)
    throw new UsageError(`expected to run in the service's own folder: cd ${shellWord(folder)}`);
  if (existsSync(join(projectRoot, "compose/Dockerfile"))) return projectRoot;
  throw new UsageError(
    `there is nothing to release here: expected a folder with ${serviceFile} and a package.json that depends on dstack-cluster, as \`new\` creates`,
  );
}

async function recordRelease(options: ReleaseOptions, repository: string): Promise<Result> {
  const { version, core = false, full, commit, record, connectImage } = options;
  const { base = null, despiteSilence = false } = options;
  const isService = repository !== projectRoot;
  if (!isService && connectImage !== undefined && options.build !== undefined)
    throw new UsageError("--connect-image requires --image; --build builds both images");
  // Only the user knows what an image from elsewhere contains.
  const choosesImage = isService && options.image === undefined;
  const { release, isNew } = await makeRelease({
    repository,
    record,
    version,
    isCore: core || (choosesImage && isServiceOnCore(await readReleases(record), full)),
    revision: commit,
    source: chooseSource(options),
    connectImage,
    despiteSilence,
    base,
    log: printError,
  });
  const text = formatRelease(release, isNew, record);
  return { exitCode: exitCodes.success, document: release, text };
}

function chooseSource({
  rehearsed,
  build,
  image = "",
  oci,
  push = false,
}: ReleaseOptions): ImageSource {
  if (rehearsed !== undefined) return { kind: "placeholder" };
  return build === undefined
    ? { kind: "pushed", image }
    : { kind: "build", name: build, oci: oci ?? null, push };
}

async function compareRelease(
  options: ReleaseOptions,
  repository: string,
  named: string,
): Promise<Result> {
  const { record, core, full, oci = null } = options;
  const releases = await readReleases(record);
  const isRecorded = (version: string) => releases.some((each) => each.version === version);
  const isCore = core ?? (!full && !isRecorded(named) && isRecorded(toCoreVersion(named)));
  const release = requireRelease(releases, isCore ? toCoreVersion(named) : named);
  const checks = await checkRelease({ repository, record, release, oci, log: printError });
  const reproduced = isReproduced(checks);
  const exitCode = reproduced ? exitCodes.success : exitCodes.failure;
  return {
    exitCode,
    document: { reproduced, checks },
    text: [
      formatChecks(release.version, checks),
      ...(reproduced ? describeLimits(release) : []),
    ].join("\n"),
  };
}

/** The publisher chooses both, so a build that matches does not show that they are genuine. */
function describeLimits({ service, baseImage }: Release): readonly string[] {
  if (service === undefined) return [];
  return [
    "That shows where the image comes from. It does not show that these two are genuine:",
    `  the base image, ${baseImage}`,
    "  the project's copy of dstack-cluster: `new` in a clean clone of that version must give the same package hash",
    "See docs/deploy/how-deploy-works.md#a-services-release.",
  ];
}

/** @param record the file that lists the releases; a template's path is relative to it */
export function formatRelease(release: Release, isNew: boolean, record: string): string {
  const located = { ...release, template: join(dirname(record), release.template) };
  const names = Object.keys(release) as (keyof Release)[];
  const fields = names.map((name) => [name, formatField(located, name)]);
  const sentence = `Release ${release.version} ${isNew ? "is recorded" : "was already recorded"}.`;
  return [...columns(fields), "", sentence].join("\n");
}

export function formatChecks(version: string, checks: readonly Check[]): string {
  const rows = checks.map(({ what, expected, found }) =>
    expected === found
      ? [what, "ok", found]
      : [what, "differs", `recorded ${expected}, found ${found}`],
  );
  const verdict = `Release ${version} is ${isReproduced(checks) ? "" : "not "}reproduced.`;
  return [...columns([["what", "result", "value"], ...rows]), "", verdict].join("\n");
}
