/**
 * Packs this package into a tarball that npm can install. The package is not published in a registry, so a new service
 * gets a copy. One commit gives one tarball, from a clone or from an installed package, so that others can compare it.
 */
import { execFile } from "node:child_process";
import { cp, mkdtempDisposable, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { setProgress } from "../lib/progress.ts";

type Manifest = {
  readonly name: string;
  readonly version: string;
  readonly engines: object;
  readonly bin: Readonly<Record<string, string>>;
  readonly files: readonly string[];
  readonly scripts?: object;
  readonly devDependencies: Readonly<
    Record<"@foundry-rs/cast" | "@types/node" | "typescript", string>
  >;
};

const execute = promisify(execFile);
const isClone = import.meta.url.endsWith(".ts");
/** An installed package has this module one folder deeper, in `dist/`. */
const root = join(import.meta.dirname, isClone ? "../.." : "../../..");

export async function readOwnManifest(): Promise<Manifest> {
  return JSON.parse(await readFile(join(root, "package.json"), "utf8"));
}

/** @returns the name of the tarball that was written to `destination` */
export async function packOwnPackage(destination: string): Promise<string> {
  setProgress("Building dstack-cluster for the new service");
  if (isClone) await execute(process.execPath, [join(root, "scripts/build/package.ts")]);
  setProgress("Packing dstack-cluster with npm");
  // npm would run the `prepare` script, whose sources an installed package lacks. So this function packs a copy that
  // has no scripts.
  const { scripts: _, ...manifest } = await readOwnManifest();
  await using staging = await mkdtempDisposable(join(tmpdir(), "dstack-cluster-pack-"));
  for (const path of [...manifest.files, ...Object.values(manifest.bin), "LICENSE", "README.md"]) {
    await cp(join(root, path), join(staging.path, path), { recursive: true, filter: isShipped });
  }
  await writeFile(join(staging.path, "package.json"), JSON.stringify(manifest, null, 2));
  // npm packs the modes that the user's umask has left.
  await execute("chmod", ["-R", "u=rwX,go=rX", staging.path]);
  await execute("npm", ["pack", "--pack-destination", destination], { cwd: staging.path }).catch(
    (error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
      throw new Error(
        "npm is not on the PATH; install it, or add it to the PATH (it comes with Node.js)",
      );
    },
  );
  return `${manifest.name}-${manifest.version}.tgz`;
}

/** Commands keep their compile cache in `dist/node_modules`. */
function isShipped(path: string): boolean {
  return path !== join(root, "dist/node_modules");
}
