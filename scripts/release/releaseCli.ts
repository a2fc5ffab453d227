/** Defines and checks the options of `release`. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { newCommand } from "../lib/command.ts";
import { toPackageVersion } from "./records.ts";

export type ReleaseOptions = {
  readonly version?: string;
  /** Whether `version` or `check` means the core image. */
  readonly core?: boolean;
  readonly full?: true;
  readonly push?: boolean;
  readonly despiteSilence?: boolean;
  /** The folder of the service that a rehearsal runs. Only `adaptCommand.ts` passes this. */
  readonly rehearsed?: string;
  readonly image?: string;
  readonly connectImage?: string;
  readonly build?: string;
  readonly check?: string;
  readonly commit: string;
  readonly base?: string;
  readonly oci?: string;
  readonly record: string;
};

/** @throws UsageError; HelpWanted for `--help` */
export function parseReleaseOptions(args: readonly string[]): ReleaseOptions {
  const release = command().parse(args, { from: "user" });
  const options = release.opts<ReleaseOptions>();
  const problem = findOptionProblem(options, release.getOptionValueSource("commit") === "cli");
  if (problem !== null) release.error(`error: ${problem}`);
  return options;
}

export function command(): Command {
  return newCommand({
    name: "release",
    description:
      "Records a release: its commit, the digests of its images, and the template of app-compose.json. " +
      "In the folder of a service, it releases that service. In a clone, it releases the node and connect.",
    notes:
      "A build uses the commit, without uncommitted files. A recorded version never changes.\n" +
      "--check needs git, tar and Docker with buildx. It builds without cache, and compares the image's\n" +
      "digest and id, and the template, which must follow from the commit and the image.\n" +
      "The digest is that of uncompressed layers, so it depends on no compressor. The base image is\n" +
      "recorded by the digest of the engine's copy; one that was built locally has none, and only that\n" +
      "engine reproduces the release. If digests differ, try the same BuildKit first, which writes the\n" +
      "image's configuration. Docker 26.1 with buildx 0.13 reproduces releases.",
    examples: [
      [
        "release --build ghcr.io/owner/name --push",
        "in a service's folder: builds, pushes and records it",
      ],
      [
        "release --core --build ghcr.io/owner/name --push",
        "in a clone: builds, pushes and records VERSION+core",
      ],
      ["release --build ghcr.io/owner/name --oci image.tar", "builds an image, to push later"],
      ["release --check 1.0.0", "builds it again, and compares"],
    ],
    exitMeanings: ["recorded or reproduced", "it failed, or the build differs"],
  })
    .option(
      "--version <version>",
      "the release's version (default: that in package.json)",
      parseVersion,
    )
    .option("--core", "the core image, without optional services; recorded as VERSION+core")
    .addOption(
      new Option(
        "--full",
        "the image with them (default in a clone; a service keeps the choice of its last release, and begins with --core)",
      ).conflicts("core"),
    )
    .option("--build <name>", "build the image, to be pushed under this name", parseImageName)
    .option("--push", "with --build: push the images with skopeo, after `skopeo login`")
    .option(
      "--image <name@digest>",
      "record an image that is already pushed and public; --check cannot rebuild it",
      parseImageDigest,
    )
    .option(
      "--connect-image <name@digest>",
      "with --image, or for a service: the pushed image of connect",
      parseImageDigest,
    )
    .option("--despite-silence", "record a pushed image although its registry gives no response")
    .addOption(new Option("--rehearsed <folder>").hideHelp())
    .option("--check <version>", "rebuild a recorded release and compare the result", parseVersion)
    .option("--commit <revision>", "the commit to release", "HEAD")
    .option("--base <image>", "the base image (default: the Dockerfile's, by digest)")
    .option(
      "--oci <file>",
      "write OCI archives to push later; image.tar also creates image-connect.tar",
    )
    .option("--record <file>", "the file that lists the releases", "compose/releases.json");
}

function findOptionProblem(options: ReleaseOptions, commitGiven: boolean): string | null {
  const { version, image, build, check, base, oci } = options;
  const hasRecordingOptions =
    [version, image, build, base, options.connectImage].some((option) => option !== undefined) ||
    commitGiven;
  if (options.push && build === undefined)
    return "--push pushes the built images, so it requires --build";
  if (check !== undefined) {
    return hasRecordingOptions
      ? "--check reads its settings from the record, so it accepts only --core, --full, --oci and --record"
      : null;
  }
  if ((image === undefined) === (build === undefined))
    return "expected either --build or --image, or --check with a recorded version";
  if (image !== undefined && oci !== undefined)
    return "--oci writes the built images, so it requires --build";
  return null;
}

function parseVersion(text: string): string {
  if (/^\d+\.\d+\.\d+(?:-[0-9A-Za-z.-]+)?$/.test(toPackageVersion(text))) return text;
  throw new InvalidArgumentError("Expected a version like 1.2.3 or 1.2.3-rc.1.");
}

/**
 * Matches an image name, whose registry may have a port. Tags are refused, because only the digest identifies the
 * image.
 */
const repositoryPattern = /^(?:[a-z0-9.-]+(?::\d+)?\/)?[a-z0-9]+(?:[._/-]+[a-z0-9]+)*$/;

function parseImageName(text: string): string {
  if (repositoryPattern.test(text)) return text;
  throw new InvalidArgumentError("Expected an image's name in lower case, without tag and digest.");
}

function parseImageDigest(text: string): string {
  const [name = "", digest = ""] = text.split("@");
  if (repositoryPattern.test(name) && /^sha256:[0-9a-f]{64}$/.test(digest)) return text;
  throw new InvalidArgumentError("Expected name@sha256:… with 64 hex digits, without tag.");
}
