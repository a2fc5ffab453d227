/** The source of a release: a commit, and never the working tree. */
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { describeError } from "../../lib/failure.ts";
import { run } from "./tools.ts";

export type Commit = {
  /** 40 hex digits. */
  readonly id: string;
  /** Time of the commit, in seconds since the Unix epoch. */
  readonly epochSeconds: number;
};

/**
 * @param repository any folder inside the repository
 * @throws Error if the repository has no such commit
 */
export async function readCommit(repository: string, revision: string): Promise<Commit> {
  const args = ["log", "--max-count=1", "--format=%H %ct", "--end-of-options", revision, "--"];
  const line = await run("git", args, { cwd: repository }).catch((cause: unknown) => {
    const remedy = "a release is made from a commit of a git repository";
    throw new Error(`${describeError(cause)}; ${remedy}`, { cause });
  });
  const [id = "", seconds] = line.trim().split(" ");
  return { id, epochSeconds: Number(seconds) };
}

/** Lists the files in this folder that differ from the last commit, except those that `release` and `deploy` write. */
export async function listUncommitted(repository: string): Promise<readonly string[]> {
  const paths = [".", ":!compose/releases*", ":!deployment"];
  const status = await run("git", ["status", "--porcelain", "--", ...paths], { cwd: repository });
  return status.split("\n").flatMap((line) => line.slice(3) || []);
}

/** Writes the commit's files into a new folder. In a subfolder of the repository, it writes only that folder's files. */
export async function exportCommit(
  repository: string,
  commit: Pick<Commit, "id">,
  folder: string,
): Promise<void> {
  await mkdir(folder, { recursive: true });
  const archive = join(folder, "..", `${commit.id}.tar`);
  // The user's settings for line ends must not change the files.
  const GIT_CONFIG_PARAMETERS =
    "'core.autocrlf=false' 'core.eol=lf' 'core.attributesFile=/dev/null'";
  await run("git", ["archive", "--format=tar", `--output=${archive}`, commit.id], {
    cwd: repository,
    env: { ...process.env, GIT_CONFIG_PARAMETERS },
  });
  await run("tar", ["-xf", archive, "-C", folder]);
  await rm(archive);
}
