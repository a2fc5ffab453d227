/** Builds a release from one checkout, and again from another: the result depends only on the commit. */

import { execFile } from "node:child_process";
import { cp, mkdir, readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { z } from "zod";
import { checkRelease } from "../../scripts/release/check.ts";
import { makeRelease } from "../../scripts/release/make.ts";
import { temporaryFolder } from "../support/folders.ts";

const execute = promisify(execFile);
const root = join(import.meta.dirname, "../..");
const sources = [
  ".dockerignore",
  ".npmrc",
  "compose",
  "node/client",
  "node/src",
  "package-lock.json",
  "package.json",
  "scripts",
  "simulator/src",
];
const note = () => undefined;
/** Each test builds four images, while other tests run their clusters. */
const buildsTimeoutMs = 1_800_000;

/** Commits the present files as the only commit of a repository. */
async function commitSources(repository: string): Promise<void> {
  for (const path of sources) {
    await mkdir(dirname(join(repository, path)), { recursive: true });
    await cp(join(root, path), join(repository, path), { recursive: true });
  }
  const author = ["-c", "user.name=a", "-c", "user.email=a@example.org"];
  await git(repository, "init", "--quiet");
  await git(repository, "add", "--all", "--force");
  await git(repository, ...author, "commit", "--quiet", "--message", "a");
}

async function git(repository: string, ...args: readonly string[]): Promise<void> {
  await execute("git", args, { cwd: repository });
}

test.each([
  ["node", ""],
  ["core", "+core"],
])(
  "the %s image is reproducible from another checkout, at a later time and with other file modes",
  async (_, suffix) => {
    const folder = temporaryFolder();
    const [here, there] = [join(folder, "here"), join(folder, "there")];
    await commitSources(here);
    const record = join(folder, "releases.json");
    const text = await readFile(join(here, "package.json"), "utf8");
    const version = z.object({ version: z.string() }).parse(JSON.parse(text)).version + suffix;
    const { release } = await makeRelease({
      repository: here,
      record,
      version,
      revision: "HEAD",
      source: { kind: "build", name: "example.org/node", oci: null },
      base: null,
      log: note,
    });

    // Only the owner may read the files that git writes into the second build's folder.
    await git(folder, "clone", "--quiet", "--config", "tar.umask=0077", here, there);
    const checks = await checkRelease({ repository: there, record, release, oci: null, log: note });

    const [, connectDigest] = release.connect?.image.split("example.org/node@") ?? [];
    expect(connectDigest).not.toBe(release.imageDigest);
    expect(checks).toEqual([
      { what: "image digest", expected: release.imageDigest, found: release.imageDigest },
      { what: "image id", expected: release.imageId, found: release.imageId },
      { what: "connect's digest", expected: connectDigest, found: connectDigest },
      { what: "template hash", expected: release.templateHash, found: release.templateHash },
      {
        what: "its image",
        expected: release.image,
        found: `example.org/node@${release.imageDigest}`,
      },
      { what: "its changes", expected: "none", found: "none" },
    ]);
  },
  buildsTimeoutMs,
);
