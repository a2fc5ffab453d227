/** The sources of earlier releases, from git's history. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdir, symlink } from "node:fs/promises";
import { join, resolve } from "node:path";

/** False in a shallow clone. */
export function hasCommit(commit: string): boolean {
  return spawnSync("git", ["cat-file", "-e", commit]).status === 0;
}

/** @returns the release's root folder, which uses the current `node_modules` */
export async function unpackRelease(commit: string, parent: string): Promise<string> {
  const root = join(parent, commit);
  const archive = `${root}.tar`;
  const parts = ["package.json", "node", "scripts", "simulator"];
  await mkdir(root);
  execFileSync("git", ["archive", "--output", archive, commit, ...parts]);
  execFileSync("tar", ["-xf", archive, "-C", root]);
  await symlink(resolve("node_modules"), join(root, "node_modules"));
  return root;
}
