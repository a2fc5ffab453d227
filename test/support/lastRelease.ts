/** The last release, from git's history, for the tests of an upgrade. Tests run no earlier one. */
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { cp, mkdir, mkdtempDisposable, rename, symlink } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import type { Command } from "../../scripts/lib/child.ts";
import type { startCluster } from "../../scripts/local/launch.ts";
import { findPrograms } from "../../scripts/local/programs.ts";

export const lastRelease = { commit: "8db5591e", version: "0.7.0" } as const;
/** False in a shallow clone. */
export const hasLastRelease = spawnSync("git", ["cat-file", "-e", lastRelease.commit]).status === 0;

export type Build = { readonly nodeMain: string };

export type ReleasedBuild = Build & {
  /** The release's command line. */
  readonly program: string;
  /** The release's launcher, which deploys that release's contracts. */
  readonly startCluster: typeof startCluster;
};

export const currentBuild: Build = await findPrograms();

const execute = promisify(execFile);
/** It holds the release's build, and beside it the release's packages, until the next `npm ci`. */
const cacheFolder = resolve("node_modules/.cache/releases", lastRelease.commit);

/**
 * Builds the release with its own tools, once for all tests, which must not change the result. From sources, each
 * process would first spend seconds on stripping types.
 */
export async function buildLastRelease(): Promise<ReleasedBuild> {
  const root = await createOnce("dist", async (staging) => {
    // Node.js runs no TypeScript inside node_modules.
    await using folder = await mkdtempDisposable(join(tmpdir(), "release-"));
    const cwd = await unpackLastRelease(folder.path, ["compose", "test"]);
    const run = (tool: string, ...args: readonly string[]) =>
      execute(process.execPath, [`scripts/operations/release/${tool}`, "dist", ...args], { cwd });
    await run("strip.ts", "scripts/main.ts", "node/src/framework/service.ts");
    await cp(join(cwd, "package.json"), join(cwd, "dist/package.json"));
    await run("bundle.ts");
    await cp(join(cwd, "dist"), join(staging, "dist"), { recursive: true });
  });
  return {
    nodeMain: join(root, "node/src/main.js"),
    program: join(root, "scripts/main.js"),
    // Node.js itself loads the launcher, as it did in the release, and not Vitest.
    startCluster: (options) =>
      createRequire(import.meta.url)(join(root, "scripts/local/launch.js")).startCluster(options),
  };
}

/** For `adaptNode`: the same command, with this build's program. */
export function withBuild(command: Command, { nodeMain }: Build = currentBuild): Command {
  return { ...command, args: command.args.with(-1, nodeMain) };
}

/** @returns the root folder of the release's sources, with a link to its packages */
export async function unpackLastRelease(
  parent: string,
  moreParts: readonly string[] = [],
): Promise<string> {
  const root = join(parent, lastRelease.commit);
  await mkdir(root);
  extractLastRelease(root, ["package.json", "node", "scripts", "simulator", ...moreParts]);
  const packages = await createOnce("node_modules", async (cwd) => {
    extractLastRelease(cwd, ["package.json", "package-lock.json", ".npmrc"]);
    await execute("npm", ["ci", "--ignore-scripts", "--prefer-offline"], { cwd });
  });
  await symlink(packages, join(root, "node_modules"));
  return root;
}

/** @param parts all files if empty */
export function extractLastRelease(folder: string, parts: readonly string[] = []): void {
  const archive = ["archive", lastRelease.commit, ...parts];
  const input = execFileSync("git", archive, { maxBuffer: Number.POSITIVE_INFINITY });
  execFileSync("tar", ["-xf", "-", "-C", folder], { input });
}

/** @param create makes the folder `name` in the folder that it is given */
async function createOnce(
  name: string,
  create: (staging: string) => Promise<void>,
): Promise<string> {
  const path = join(cacheFolder, name);
  if (existsSync(path)) return path;
  await mkdir(cacheFolder, { recursive: true });
  await using staging = await mkdtempDisposable(join(cacheFolder, "staging."));
  await create(staging.path);
  await rename(join(staging.path, name), path).catch((error: unknown) => {
    // Another test may have made it meanwhile.
    if (!existsSync(path)) throw error;
  });
  return path;
}
