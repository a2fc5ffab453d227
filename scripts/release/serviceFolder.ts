/** Selects the files of a project that its service's image gets. The image's build, the rehearsal and `deploy` follow the same rules. */
import { existsSync, globSync, readdirSync, realpathSync, rmSync } from "node:fs";
import { cp, mkdir, rm, symlink } from "node:fs/promises";
import { createRequire } from "node:module";
import { basename, dirname, join, matchesGlob, posix, relative } from "node:path";
import { readText, readTextIfExists } from "../../node/src/lib/textFile.ts";
import { exportCommit, type Omissions } from "./commit.ts";
import { type LockEntry, listRequired, packageLists } from "./imagePackages.ts";
import { readLockedPackages } from "./project.ts";
import { isCoreVersion, noCommit, type Release } from "./records.ts";
import { run } from "./tools.ts";

const namesMax = 10;
const ownPackage = "node_modules/dstack-cluster";
/** `new` and the commands create these, and no service needs them. */
const expectedOmissions =
  /^(\.cluster|compose|deployment|monitoring|node_modules|@types|@foundry-rs|typescript)(\/|$)|\.test\.ts$/;

/**
 * Fills a new folder with the files and packages of a release's image, without Docker. The package dstack-cluster is
 * always the installed one.
 *
 * @returns what the image leaves out, as lines
 */
export async function createServiceFolder(
  project: string,
  { version, gitCommit }: Pick<Release, "version" | "gitCommit">,
  folder: string,
): Promise<readonly string[]> {
  const byGit = await exportCommit(project, gitCommit === noCommit ? null : gitCommit, folder);
  const lines = describeOmissions(folder, byGit);
  for (const path of ["node_modules", ...listDockerIgnored(folder), ...(byGit["in Git LFS"] ?? [])])
    await rm(join(folder, path), { recursive: true, force: true });
  const isCore = isCoreVersion(version);
  if (needsInstallation(project, folder)) {
    const options = ["--omit=dev", "--ignore-scripts", "--prefer-offline", "--no-audit"];
    await run("npm", ["ci", ...options, "--no-update-notifier", "--prefix", folder], {
      cwd: folder,
    });
    removeUnusedPackages(folder, isCore);
    await rm(join(folder, ownPackage), { recursive: true });
    await symlink(join(project, ownPackage), join(folder, ownPackage));
  } else await copyPackages(realpathSync(project), folder, isCore);
  removeLeftovers(folder);
  return lines;
}

/** @param folder has the files of a commit */
export function describeOmissions(folder: string, byGit: Omissions): readonly string[] {
  const packages = readLockedPackages(join(folder, "package-lock.json"));
  const scripted = Object.entries(packages).filter(([, one]) => one.hasInstallScript && !one.dev);
  const omissions: Omissions = {
    ...byGit,
    "listed in .dockerignore": listDockerIgnored(folder),
    "only in devDependencies": Object.keys(packages[""]?.devDependencies ?? {}).filter(
      (name) => packages[`node_modules/${name}`]?.dev,
    ),
    "no install script runs": scripted.map(
      ([path]) => `what ${path.replace(/.*node_modules\//, "") || "package.json"} builds`,
    ),
  };
  return Object.entries(omissions).flatMap(([cause, all]) => {
    const names = all.filter((name) => !expectedOmissions.test(name));
    if (names.length === 0) return [];
    const more = names.length > namesMax ? ` and ${names.length - namesMax} more` : "";
    return `The image leaves out ${names.slice(0, namesMax).join(", ")}${more}: ${cause}.`;
  });
}

/** As in Docker, the last pattern that matches a file or one of its folders decides. */
function listDockerIgnored(folder: string): readonly string[] {
  const [text = ""] = ["Dockerfile.dockerignore", ".dockerignore"].flatMap(
    (name) => readTextIfExists(join(folder, name)) ?? [],
  );
  // Docker's wildcards match a leading dot too.
  const hideDots = (path: string) => path.replaceAll(".", "\uE000");
  const rules = text.split(/\r\n?|\n/).flatMap((line) => {
    const [, negation, pattern = ""] = /^(?!#)\s*(!?)\s*(.*?)\s*$/.exec(line) ?? [];
    const glob = hideDots(posix.resolve("/", pattern).slice(1));
    return glob === "" ? [] : { isIgnored: negation === "", globs: [glob, `${glob}/**`] };
  });
  const isIgnored = (path: string) =>
    rules.findLast(({ globs }) => globs.some((glob) => matchesGlob(hideDots(path), glob)))
      ?.isIgnored;
  return listFiles(folder).filter(isIgnored);
}

/** Unlike a recursive `readdir`, this never follows a link, which may lead to the user's own files. */
function listFiles(folder: string, path = ""): readonly string[] {
  return readdirSync(join(folder, path), { withFileTypes: true }).flatMap((entry) =>
    entry.isDirectory() ? listFiles(folder, join(path, entry.name)) : join(path, entry.name),
  );
}

/** The installed packages will not do if a script may have changed them, or if the commit has other versions. */
function needsInstallation(project: string, folder: string): boolean {
  const installed = readLockedPackages(join(project, "node_modules/.package-lock.json"));
  return Object.entries(readLockedPackages(join(folder, "package-lock.json"))).some(
    ([path, { dev, optional, hasInstallScript, version }]) => {
      if (dev || path === ownPackage || (optional && !(path in installed))) return false;
      return hasInstallScript || (path !== "" && version !== installed[path]?.version);
    },
  );
}

/** A linked package would find all installed ones, so only dstack-cluster and its dependencies are linked. */
async function copyPackages(project: string, folder: string, isCore: boolean): Promise<void> {
  const linked = listUsedPackages(project, join(project, ownPackage), isCore);
  const used = listUsedPackages(project, project, isCore, folder);
  for (const source of [...used].toSorted()) {
    const path = relative(project, source);
    const target = join(folder, path);
    if (!path.startsWith("node_modules/") || existsSync(target)) continue;
    await mkdir(dirname(target), { recursive: true });
    const filter = (file: string) => basename(file) !== "node_modules";
    if (linked.has(source)) await symlink(source, target);
    else await cp(source, target, { recursive: true, verbatimSymlinks: true, filter });
  }
}

/** `npm ci --omit=dev` also installs what some package could use, such as TypeScript. */
export function removeUnusedPackages(project: string, isCore: boolean): void {
  const used = listUsedPackages(project, project, isCore);
  for (const path of Object.keys(readLockedPackages(join(project, "package-lock.json"))))
    if (path.includes("node_modules/") && !used.has(join(project, path)))
      rmSync(join(project, path), { recursive: true, force: true });
}

/**
 * @param manifestFolder has the package.json that counts for the project itself
 * @returns the folders of `start`, and of all packages that it depends on
 */
function listUsedPackages(
  project: string,
  start: string,
  isCore: boolean,
  manifestFolder = project,
): ReadonlySet<string> {
  const used = new Set([start].filter(existsSync));
  // The set grows during the loop. A local package is a link, whose dependencies are found from its target.
  for (const folder of used) {
    const file = join(folder === project ? manifestFolder : folder, "package.json");
    const manifest: LockEntry = JSON.parse(readText(file));
    const names = [...listRequired(manifest), ...Object.keys(manifest.optionalDependencies ?? {})];
    const { resolve } = createRequire(join(realpathSync(folder), "package.json"));
    for (const name of isCore && folder === join(project, ownPackage) ? packageLists.core : names) {
      // With the slash, a package that is named like a module of Node.js is searched too.
      const candidates = resolve.paths(`${name}/`) ?? [];
      const found = candidates.map((parent) => join(parent, name)).find(existsSync);
      if (found !== undefined) used.add(found);
    }
  }
  return used;
}

export function removeLeftovers(folder: string): void {
  // npm's hidden lock file names the builder's registry.
  for (const path of globSync(["*.tgz", "node_modules/{.bin,.package-lock.json}"], { cwd: folder }))
    rmSync(join(folder, path), { recursive: true });
}
