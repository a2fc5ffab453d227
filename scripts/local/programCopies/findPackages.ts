/** Finds the installed packages that a program uses, and the packages that those depend on. */
import { existsSync } from "node:fs";
import { readFile, realpath } from "node:fs/promises";
import { dirname, join } from "node:path";
import { z } from "zod";
import { listFiles } from "./listFiles.ts";

export type Package = {
  readonly name: string;
  /** Its real path. */
  readonly folder: string;
  readonly version: string;
  readonly files: readonly string[];
  /** The folder of each dependency, by its name. */
  readonly dependencies: Readonly<Record<string, string>>;
};

export type Packages = {
  /** The packages that the program itself imports. */
  readonly direct: Package["dependencies"];
  readonly all: readonly Package[];
};

const namesSchema = z.record(z.string(), z.unknown()).default({}).transform(Object.keys);
const manifestSchema = z.object({
  name: z.string(),
  version: z.string().default(""),
  dependencies: namesSchema,
  optionalDependencies: namesSchema,
  peerDependencies: namesSchema,
  peerDependenciesMeta: z.record(z.string(), z.object({ optional: z.unknown() })).default({}),
});

/** A clone serves `/docs` from this development dependency. The npm package has its own copy of those files. */
const docsPackage = "swagger-ui-dist";
/** Node.js does not run TypeScript in packages, and reads their source maps only if it is told to. */
const unusedPattern = /\.([cm]?ts|map)$/;

/**
 * @param sources the program's files. A dependency that only `package.json` mentions belongs to another program.
 * @throws Error if a package is not installed
 */
export async function findPackages(
  root: string,
  sources: ReadonlyMap<string, Buffer>,
): Promise<Packages> {
  const code = [...sources].filter(([file]) => /\.[jt]s$/.test(file));
  const text = Buffer.concat(code.map(([, content]) => content));
  const { dependencies } = await readManifest(root);
  const mentions = text
    .toString("latin1")
    .matchAll(new RegExp(`"(${dependencies.join("|")})["/]`, "g"));
  const mentioned = new Set(Array.from(mentions, ([, name]) => name));
  const direct = await locateAll(
    root,
    dependencies.filter((name) => mentioned.has(name)),
    [docsPackage],
  );

  const all: Package[] = [];
  const folders = new Set(Object.values(direct));
  // The loop also visits the folders that it adds.
  for (const folder of folders) {
    const found = await readPackage(folder);
    all.push(found);
    for (const dependency of Object.values(found.dependencies)) folders.add(dependency);
  }
  return { direct, all };
}

async function readPackage(folder: string): Promise<Package> {
  const manifest = await readManifest(folder);
  const { version, optionalDependencies: optional, peerDependenciesMeta: meta } = manifest;
  const peers = manifest.peerDependencies.filter((name) => meta[name]?.optional !== true);
  const required = manifest.dependencies.filter((name) => !optional.includes(name));
  return {
    name: manifest.name,
    folder,
    version,
    files: listFiles(folder).filter((file) => !unusedPattern.test(file)),
    dependencies: await locateAll(folder, required, [...optional, ...peers]),
  };
}

async function readManifest(folder: string): Promise<z.infer<typeof manifestSchema>> {
  return manifestSchema.parse(JSON.parse(await readFile(join(folder, "package.json"), "utf8")));
}

async function locateAll(
  importer: string,
  required: readonly string[],
  optional: readonly string[],
): Promise<Package["dependencies"]> {
  const folders: Record<string, string> = {};
  for (const name of [...required, ...optional]) {
    const folder = locate(name, importer);
    if (folder !== null) folders[name] = await realpath(folder);
    else if (required.includes(name))
      throw new Error(
        `the package ${name} is missing: install the packages with npm, and try again`,
      );
  }
  return folders;
}

/** Searches as Node.js does. `require.resolve` would need a path that the package exports. */
function locate(name: string, from: string): string | null {
  const folder = join(from, "node_modules", name);
  if (existsSync(join(folder, "package.json"))) return folder;
  return dirname(from) === from ? null : locate(name, dirname(from));
}
