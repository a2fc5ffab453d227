/** The sources of earlier releases, from git's history. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdir, symlink } from "node:fs/promises";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import type { startCluster } from "../../scripts/local/launch.ts";

/** False in a shallow clone. */
export function hasCommit(commit: string): boolean {
  return spawnSync("git", ["cat-file", "-e", commit]).status === 0;
}

/** @returns the release's root folder, which uses the current `node_modules` */
export async function unpackRelease(
  commit: string,
  parent: string,
  moreParts: readonly string[] = [],
): Promise<string> {
  const root = join(parent, commit);
  const archive = `${root}.tar`;
  const parts = ["package.json", "node", "scripts", "simulator", ...moreParts];
  await mkdir(root);
  execFileSync("git", ["archive", "--output", archive, commit, ...parts]);
  execFileSync("tar", ["-xf", archive, "-C", root]);
  await symlink(resolve("node_modules"), join(root, "node_modules"));
  return root;
}

/** A release's launcher. It is loaded by Node.js itself, as it was when it was released, and not by Vitest. */
export function loadLauncher(file: string): typeof startCluster {
  const launcher = createRequire(import.meta.url)(file);
  return (launcher as { readonly startCluster: typeof startCluster }).startCluster;
}
