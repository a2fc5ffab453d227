/** A repository like the one that `new` creates, with a tiny stand-in for the package. Nothing can be built from it. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "./folders.ts";

export const gitIdentity = {
  GIT_AUTHOR_NAME: "a",
  GIT_AUTHOR_EMAIL: "a@example.org",
  GIT_COMMITTER_NAME: "a",
  GIT_COMMITTER_EMAIL: "a@example.org",
};

const root = join(import.meta.dirname, "../..");
const dependencies = { "dstack-cluster": "file:dstack-cluster-1.tgz" };

export function runShell(folder: string, script: string): string {
  const env = { ...process.env, ...gitIdentity };
  return execFileSync("bash", ["-ec", script], {
    cwd: folder,
    env,
    encoding: "utf8",
    stdio: "pipe",
  }).trim();
}

/** @returns the commit's id */
export function commitAll(folder: string): string {
  return runShell(folder, "git add --all && git commit --quiet --message a && git rev-parse HEAD");
}

/** @param change is applied to compose/dstack.yaml, with `sed` */
export function writePackage(project: string, change = ""): void {
  const folder = temporaryFolder();
  mkdirSync(join(folder, "package/dist/compose"), { recursive: true });
  runShell(
    folder,
    `sed '${change}' '${root}/compose/dstack.yaml' >package/dist/compose/dstack.yaml`,
  );
  runShell(folder, `tar -czf '${project}/dstack-cluster-1.tgz' package`);
}

export function writeManifest(project: string, changes: object = {}): void {
  writeFileSync(
    join(project, "package.json"),
    JSON.stringify({ name: "shop", version: "0.1.0", dependencies, ...changes }),
  );
}

/** @param subfolder of the repository */
export function createServiceProject(subfolder = ""): string {
  const repository = temporaryFolder();
  const project = join(repository, subfolder);
  cpSync(join(root, "scripts/new/template"), project, { recursive: true });
  writeManifest(project);
  writeFileSync(
    join(project, "package-lock.json"),
    JSON.stringify({ packages: { "": { dependencies } } }),
  );
  writePackage(project);
  runShell(repository, "git init --quiet");
  commitAll(repository);
  return project;
}
