/** Reads the sources of a release: the files of one commit, of this project or of a user's service. */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { z } from "zod";
import { readBytes, readText } from "../../node/src/lib/textFile.ts";
import { readJson } from "../lib/readJson.ts";
import { type Commit, exportCommit, type Omissions, readCommit } from "./commit.ts";
import {
  findServiceProject,
  readLockedPackages,
  type ServiceProject,
  serviceFile,
  versionSchema,
} from "./project.ts";
import type { Release } from "./records.ts";
import { run } from "./tools.ts";

export type Sources = {
  readonly commit: Commit;
  /** A temporary folder with the commit's files. */
  readonly folder: string;
  readonly omissions: Omissions;
  /** The version in its package.json. */
  readonly version: string;
  readonly dockerfile: { readonly path: string; readonly text: string };
  /** `compose/dstack.yaml`. A service's is that of the package which the commit has, and not of the installed one. */
  readonly composeFile: string;
  readonly service: Release["service"];
};

/**
 * @param repository the folder with package.json
 * @throws Error if the commit lacks something that a release needs
 */
export async function withSources<Result>(
  repository: string,
  revision: string,
  work: (sources: Sources) => Promise<Result>,
): Promise<Result> {
  const commit = await readCommit(repository, revision);
  await using scratch = await mkdtempDisposable(join(tmpdir(), "release-"));
  const folder = join(scratch.path, "sources");
  const omissions = await exportCommit(repository, commit.id, folder);
  const manifest = readText(locate({ commit, folder }, "package.json"));
  const parsed = readJson(manifest, z.object({ version: versionSchema }));
  if (!parsed.ok) {
    const remedy = "run `npm version 0.1.0 --no-git-tag-version`, and commit the change";
    throw new Error(`package.json of commit ${commit.id} has no valid version: ${remedy}`);
  }
  const exported = { commit, folder, omissions, version: parsed.value.version };
  const isService = findServiceProject(repository)?.folder === repository;
  if (isService) locate(exported, serviceFile);
  const project = findServiceProject(folder);
  return await work(project ? await readService(exported, project) : readClone(exported));
}

type Exported = Pick<Sources, "commit" | "folder" | "omissions" | "version">;

function readClone(exported: Exported): Sources {
  const path = locate(exported, "compose/Dockerfile");
  const composeFile = readBytes(locate(exported, "compose/dstack.yaml")).toString();
  return {
    ...exported,
    dockerfile: { path, text: readText(path) },
    composeFile,
    service: undefined,
  };
}

async function readService(
  exported: Exported,
  { name, dependency }: ServiceProject,
): Promise<Sources> {
  const [, tarballName] = /^file:(?:\.\/)?([^/]+\.tgz)$/.exec(dependency) ?? [];
  if (tarballName === undefined) {
    throw new Error(
      `package.json installs dstack-cluster from ${dependency}; expected a copy in this folder, so that others can rebuild it. ` +
        "Take dstack-cluster-*.tgz from a folder that `new` has created, run `npm install ./dstack-cluster-*.tgz`, and commit it",
    );
  }
  const tarball = locate(exported, tarballName);
  requireCurrentLock(exported);
  const path = locate(exported, "Dockerfile");
  const composeFile = await run("tar", [
    "-xzOf",
    tarball,
    "package/dist/compose/dstack.yaml",
  ]).catch((cause: unknown) => {
    throw new Error(
      `${tarballName} of commit ${exported.commit.id} is not a package of dstack-cluster: commit the file itself, without Git LFS`,
      { cause },
    );
  });
  // Compressors differ between machines and versions of Node.js.
  const packageHash = createHash("sha256")
    .update(gunzipSync(readFileSync(tarball)))
    .digest("hex");
  return {
    ...exported,
    dockerfile: { path, text: readText(path) },
    composeFile,
    service: { name, packageHash },
  };
}

/** `npm ci` would fail too, but its reason is far above the end of its output. */
function requireCurrentLock(exported: Exported): void {
  const lockFile = join(exported.folder, "package-lock.json");
  if (!existsSync(lockFile))
    throw new Error(
      `commit ${exported.commit.id} has no package-lock.json in this folder: run \`npm install --package-lock-only --no-workspaces --prefix .\`, ` +
        "and commit that file. The image is built with npm, so the lock file of pnpm, or of a workspace above, does not count",
    );
  const manifest = JSON.parse(readText(locate(exported, "package.json")));
  const locked = readLockedPackages(lockFile)[""] ?? {};
  const names = Object.keys({ ...manifest.dependencies, ...manifest.devDependencies });
  const lockedNames = {
    ...locked.dependencies,
    ...locked.devDependencies,
    ...locked.optionalDependencies,
  };
  const missing = names.find((name) => !Object.hasOwn(lockedNames, name));
  if (missing !== undefined)
    throw new Error(
      `package-lock.json of commit ${exported.commit.id} lacks ${missing}: run \`npm install\`, and commit the change`,
    );
}

/** @returns the file's path. @throws Error if the commit lacks it */
function locate({ commit, folder }: Pick<Exported, "commit" | "folder">, file: string): string {
  const path = join(folder, file);
  if (existsSync(path)) return path;
  throw new Error(
    `commit ${commit.id} has no ${file}: commit that file, after \`git add --force\` if Git ignores it`,
  );
}
