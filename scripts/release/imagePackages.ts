/**
 * The packages of each image. `imagePackages.ts LIST OUTPUT`, from the root of the project, writes a package.json and a
 * lock file with only the packages of one list, for `npm ci`. Versions and hashes come from the project's lock file.
 *
 * This file imports no other file, so that Docker installs the packages again only if a list or the lock file changes.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const core = [
  "@hono/node-server",
  "@noble/curves",
  "@noble/hashes",
  "@phala/dcap-qvl",
  "@phala/dstack-sdk",
  "age-encryption",
  "aws4",
  "croner",
  "hono",
  "hpke",
  "ox",
  "pino",
  "ws",
  "zod",
];

export const packageLists: Readonly<
  Record<"core" | "node" | "pages" | "connect" | "bundler", readonly string[]>
> = {
  core,
  node: [...core, "ipfs-unixfs-importer", "pg"],
  /** Images copy single files of these two lists. */
  pages: ["swagger-ui-dist"],
  connect: [
    "@noble/curves",
    "@noble/hashes",
    "@phala/dcap-qvl",
    "@phala/dstack-sdk",
    "age-encryption",
    "commander",
    "croner",
    "ox",
    "viem",
    "yaml",
    "zod",
  ],
  /** Only the build runs it. */
  bundler: ["rolldown"],
};

type Ranges = Readonly<Record<string, string>>;
export type LockEntry = {
  readonly version: string;
  readonly dependencies?: Ranges;
  readonly devDependencies?: Ranges;
  readonly optionalDependencies?: Ranges;
  readonly peerDependencies?: Ranges;
  readonly peerDependenciesMeta?: Readonly<Record<string, { readonly optional?: boolean }>>;
};

/** The keys of `packages` are paths such as `node_modules/a/node_modules/b`. The project's own key is empty. */
export type LockFile = {
  readonly lockfileVersion: number;
  readonly packages: Readonly<Record<string, LockEntry>>;
};

/** The flags say why the whole project needs a package. */
const flags = ["dev", "devOptional", "peer"];

/**
 * @param keepsOptional for packages that have their native code in an optional dependency for each platform
 * @returns the lock file of a project that depends on only these packages
 * @throws Error if the lock file lacks a package
 */
export function pruneLockFile(
  lock: LockFile,
  names: readonly string[],
  keepsOptional = false,
): LockFile {
  const { version = "", dependencies, devDependencies } = lock.packages[""] ?? {};
  const declared = { ...devDependencies, ...dependencies };
  const ranges = names.map((name) => {
    const range = declared[name];
    if (range === undefined) throw new Error(`package.json does not depend on ${name}`);
    return [name, range] as const;
  });
  const kept = new Map<string, LockEntry>([
    ["", { version, dependencies: Object.fromEntries(ranges) }],
  ]);
  // The map grows during the loop.
  for (const [path, entry] of kept) {
    const optional = keepsOptional ? Object.keys(entry.optionalDependencies ?? {}) : [];
    for (const name of [...listRequired(entry), ...optional])
      kept.set(...resolvePackage(lock, path, name));
  }
  const omittedFields = keepsOptional ? flags : [...flags, "optional", "optionalDependencies"];
  const packages = [...kept].map(([path, entry]) => {
    const fields = Object.entries(entry).filter(([field]) => !omittedFields.includes(field));
    return [path, Object.fromEntries(fields) as LockEntry] as const;
  });
  return { lockfileVersion: lock.lockfileVersion, packages: Object.fromEntries(packages) };
}

export function listRequired({
  dependencies = {},
  peerDependencies = {},
  peerDependenciesMeta = {},
}: LockEntry): readonly string[] {
  const peers = Object.keys(peerDependencies).filter(
    (name) => peerDependenciesMeta[name]?.optional !== true,
  );
  return [...Object.keys(dependencies), ...peers];
}

/** Finds a package as Node.js does: in the importer's own `node_modules`, and then in those above it. */
function resolvePackage(lock: LockFile, importer: string, name: string): [string, LockEntry] {
  const path = `${importer === "" ? "" : `${importer}/`}node_modules/${name}`;
  const entry = lock.packages[path];
  if (entry !== undefined) return [path, entry];
  if (importer === "") throw new Error(`package-lock.json has no ${name}`);
  const parent = importer.slice(0, Math.max(0, importer.lastIndexOf("/node_modules/")));
  return resolvePackage(lock, parent, name);
}

if (import.meta.main) {
  const [list = "", output] = process.argv.slice(2);
  const names = new Map(Object.entries(packageLists)).get(list);
  if (names === undefined || output === undefined)
    throw new Error(`expected one of ${Object.keys(packageLists).join(", ")}, and a new folder`);
  const lock = pruneLockFile(
    JSON.parse(readFileSync("package-lock.json", "utf8")),
    names,
    list === "bundler",
  );
  mkdirSync(output);
  writeFileSync(join(output, "package.json"), JSON.stringify(lock.packages[""]));
  writeFileSync(join(output, "package-lock.json"), JSON.stringify(lock));
}
