/** Copies a program with the packages that it uses. A copy is named by a hash, and is reused until the program changes. */
import { createHash } from "node:crypto";
import {
  copyFileSync,
  linkSync,
  mkdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { mkdir, mkdtemp, readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { findPackages, type Package, type Packages } from "./findPackages.ts";
import { listFiles } from "./listFiles.ts";

export type Program = {
  /** The folder that has `package.json`. */
  readonly root: string;
  /** The program's files and folders, relative to `root`. */
  readonly paths: readonly string[];
};

type Sources = ReadonlyMap<string, Buffer>;

const hashCharacters = 16;
/** Also matches a copy that was not finished. */
const copyNamePattern = /^[0-9a-f]{16}(\.\w+)?$/;

/** @returns the root of the copy, which is inside `folder` */
export async function copyProgram(program: Program, folder: string): Promise<string> {
  const sources = await readSources(program);
  const packages = await findPackages(program.root, sources);
  const copy = join(folder, hashProgram(sources, packages));
  if (await hasSources(copy, sources)) return copy;

  await rm(copy, { recursive: true, force: true });
  await mkdir(folder, { recursive: true });
  const staging = await mkdtemp(`${copy}.`);
  await Promise.all([writeSources(sources, staging), copyPackages(packages, staging)]);
  await rename(staging, copy);
  return copy;
}

export async function removeOtherCopies(copy: string): Promise<void> {
  const folder = dirname(copy);
  for (const name of await readdir(folder)) {
    if (name !== basename(copy) && copyNamePattern.test(name))
      await rm(join(folder, name), { recursive: true, force: true });
  }
}

async function readSources({ root, paths }: Program): Promise<Sources> {
  const files = paths.flatMap((path) => {
    if (statSync(join(root, path)).isFile()) return [path];
    return listFiles(join(root, path)).map((file) => join(path, file));
  });
  const read = (file: string) => [file, readFileSync(join(root, file))] as const;
  return new Map(await mapInBatches(files, read));
}

/** A copy is not synced to the disk, so a power cut can leave its files empty. */
async function hasSources(copy: string, sources: Sources): Promise<boolean> {
  const isIntact = ([file, content]: readonly [string, Buffer]) =>
    readFileSync(join(copy, file)).equals(content);
  const results = await mapInBatches([...sources], isIntact).catch(() => [false]);
  return results.every(Boolean);
}

/** The names of a package's files count too, because an installation may have been interrupted. */
function hashProgram(sources: Sources, { all }: Packages): string {
  const hasher = createHash("sha256").update(JSON.stringify(all));
  for (const [file, content] of sources) hasher.update(`\0${file}\0`).update(content);
  return hasher.digest("hex").slice(0, hashCharacters);
}

async function writeSources(sources: Sources, copy: string): Promise<void> {
  await makeParentFolders(copy, [...sources.keys()]);
  await mapInBatches([...sources], ([file, content]) => writeFileSync(join(copy, file), content));
}

/**
 * Each package gets a `node_modules` of its own, with links to its dependencies. That works however the package manager
 * has arranged the originals.
 */
async function copyPackages({ direct, all }: Packages, copy: string): Promise<void> {
  const getModulesDir = (position: number) => join(copy, "packages", `${position}`, "node_modules");
  const targets = new Map(
    all.map(({ folder, name }, position) => [folder, join(getModulesDir(position), name)]),
  );
  async function linkDependencies(modulesDir: string, dependencies: Package["dependencies"]) {
    await makeParentFolders(modulesDir, Object.keys(dependencies));
    for (const [name, folder] of Object.entries(dependencies)) {
      const path = join(modulesDir, name);
      symlinkSync(relative(dirname(path), targets.get(folder) ?? folder), path);
    }
  }

  await linkDependencies(join(copy, "node_modules"), direct);
  for (const [position, { name, folder, files, dependencies }] of all.entries()) {
    const target = join(getModulesDir(position), name);
    await makeParentFolders(target, files);
    await mapInBatches(files, (file) => linkOrCopy(join(folder, file), join(target, file)));
    await linkDependencies(getModulesDir(position), dependencies);
  }
}

/** A hard link is enough, because package managers replace files, and do not change them. */
function linkOrCopy(file: string, target: string): void {
  try {
    linkSync(file, target);
  } catch {
    copyFileSync(file, target);
  }
}

async function makeParentFolders(root: string, files: readonly string[]): Promise<void> {
  await mapInBatches([...new Set(files.map(dirname))], (folder) =>
    mkdirSync(join(root, folder), { recursive: true }),
  );
}

/**
 * For thousands of small files, asynchronous calls cost several times as much. Between the batches, the process goes on
 * serving as the cluster's RPC providers.
 */
async function mapInBatches<Item, Result>(
  items: readonly Item[],
  map: (item: Item) => Result,
): Promise<readonly Result[]> {
  const batchSize = 64;
  const results: Result[] = [];
  for (let first = 0; first < items.length; first += batchSize) {
    results.push(...items.slice(first, first + batchSize).map(map));
    await nextTurn();
  }
  return results;
}
