/**
 * The source of a release: a commit, and never the working tree.
 *
 * Git's settings can change what it exports: line ends, file modes, filters, further attributes and replaced objects. So
 * the export runs in a temporary repository without any settings, which only borrows the objects of the user's.
 */
import { lstatSync } from "node:fs";
import { mkdir, mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describeError } from "../lib/failure.ts";
import { run } from "./tools.ts";

export type Commit = {
  /** 40 or 64 hex digits. */
  readonly id: string;
  /** Time of the commit, in seconds since the Unix epoch. */
  readonly epochSeconds: number;
};

/** The names of what an image lacks, by the cause. */
export type Omissions = Readonly<Record<string, readonly string[]>>;

type Git = (args: readonly string[], input?: string) => Promise<string>;

/**
 * @param repository any folder inside the repository
 * @throws Error if the repository has no such commit
 */
export async function readCommit(repository: string, revision: string): Promise<Commit> {
  const format = ["--max-count=1", "--format=%H %ct", "--no-show-signature", "--encoding=UTF-8"];
  const args = ["log", ...format, "--end-of-options", revision, "--"];
  const line = await openRepository(repository)(args).catch((cause: unknown) => {
    const remedy = "a release is made from a commit of a git repository";
    throw new Error(`${describeError(cause)}; ${remedy}`, { cause });
  });
  const [id = "", seconds] = line.trim().split(" ");
  return { id, epochSeconds: Number(seconds) };
}

/** Lists the files in this folder that differ from the last commit, except those that `release` and `deploy` write. */
export async function listUncommitted(repository: string): Promise<readonly string[]> {
  const paths = [".", ":!compose/releases*", ":!deployment"];
  const format = ["-z", "--untracked-files=normal", "--ignore-submodules=none", "--no-renames"];
  const status = await openRepository(repository)(["status", ...format, "--", ...paths]);
  return splitPaths(status).map((line) => line.slice(3));
}

/**
 * Writes the commit's files into a new folder. In a subfolder of the repository, it writes only that folder's files.
 *
 * @param commit null for the files that `git add --all` would commit now, which needs no repository
 */
export async function exportCommit(
  project: string,
  commit: string | null,
  folder: string,
): Promise<Omissions> {
  await using scratch = await mkdtempDisposable(join(tmpdir(), "git-"));
  const { plain, own } = await openPlainRepository(project, scratch.path, commit !== null);
  const list = async (git: Git, ...args: readonly string[]) =>
    splitPaths(await git(["ls-files", "-z", ...args]));
  const untracked = ["--others", "--exclude-standard"];
  if (commit === null) {
    const files = await list(own, "--cached", ...untracked, "--exclude=node_modules");
    await plain(["update-index", "--add", "--remove", "-z", "--stdin"], files.join("\0"));
  } else {
    // A partial clone fetches the files to tell their sizes.
    await own(["ls-tree", "-r", "--long", commit]);
    await plain(["read-tree", commit]);
  }
  const archive = join(scratch.path, "files.tar");
  const tree = commit ?? (await plain(["write-tree"])).trim();
  await plain(["archive", "--format=tar", `--output=${archive}`, tree]);
  await mkdir(folder, { recursive: true });
  await run("tar", ["-xf", archive, "-C", folder]);
  const isMissing = (path: string) => !lstatSync(join(folder, path), { throwIfNoEntry: false });
  const entries = await list(plain, "--stage");
  const paths = await list(plain);
  const filters = `\0${await plain(["check-attr", "--cached", "-z", "--stdin", "filter"], paths.join("\0"))}`;
  const ignored = await list(own, ...untracked, "--ignored", "--directory");
  return {
    // Git lists a folder too if it has only ignored files.
    "ignored by Git": ignored.filter(
      (path, at) => isMissing(path) && !(path.endsWith("/") && ignored[at + 1]?.startsWith(path)),
    ),
    "a Git submodule": entries.flatMap((entry) => /^160000 .*?\t(.*)/s.exec(entry)?.[1] ?? []),
    "marked export-ignore": paths.filter(isMissing),
    "in Git LFS": paths.filter((path) => filters.includes(`\0${path}\0filter\0lfs\0`)),
  };
}

function openRepository(cwd: string): Git {
  const env = { ...process.env, GIT_NO_REPLACE_OBJECTS: "1" };
  return (args, input) => run("git", args, { cwd, env, input });
}

/** @returns `own` is the user's repository, or the plain one if the project is in none */
async function openPlainRepository(project: string, folder: string, isCommitted: boolean) {
  const own = openRepository(project);
  const isIgnored = () => own(["check-ignore", "package.json"]).then(Boolean, () => false);
  const places = ["--path-format=absolute", "--show-toplevel", "--git-path", "objects"];
  const found = await own(["rev-parse", ...places, "--show-object-format"]).catch(() => "");
  const isUsable = found !== "" && (isCommitted || !(await isIgnored()));
  const [top = project, objects = "", format = "sha1"] = isUsable ? found.split("\n") : [];
  const { PATH } = process.env;
  const env = {
    PATH,
    GIT_CONFIG_NOSYSTEM: "1",
    GIT_ATTR_NOSYSTEM: "1",
    GIT_DIR: folder,
    GIT_WORK_TREE: top,
    GIT_ALTERNATE_OBJECT_DIRECTORIES: objects && JSON.stringify(objects),
  };
  const plain: Git = (args, input) => run("git", args, { cwd: project, env, input });
  await plain(["init", "--template=", `--object-format=${format}`]);
  return { plain, own: isUsable ? own : plain };
}

function splitPaths(output: string): readonly string[] {
  return output.split("\0").filter(Boolean);
}
