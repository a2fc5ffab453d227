/**
 * Programs that the package does not include, because only some commands need them. npm downloads each program once,
 * into the user's cache. In a clone they are development dependencies, and the download uses the same versions.
 */
import { execFile } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { mkdir, mkdtempDisposable, rename } from "node:fs/promises";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { describeError, StartError } from "./failure.ts";
import { withProgress } from "./progress.ts";
import { printError } from "./terminal.ts";

export type NpmProgram = {
  /** The development dependency whose version is downloaded, such as `@foundry-rs/anvil`. */
  readonly dependency: string;
  /** The package with the binary for this platform. */
  readonly source: string;
  /** The binary's path in that package. */
  readonly file: string;
};

const { XDG_CACHE_HOME: cacheHome = join(homedir(), ".cache") } = process.env;

/**
 * @param remedy advice for a user who cannot reach the registry
 * @throws StartError with npm's reason, and the remedy
 */
export async function npmProgram(
  { dependency, source, file }: NpmProgram,
  remedy: string,
): Promise<string> {
  const version = readPinnedVersion(dependency);
  const folder = join(cacheHome, "dstack-cluster", `${source.replace("/", "-")}-${version}`);
  const program = join(folder, "node_modules", source, file);
  if (existsSync(program)) return program;
  printError(`fetching ${source} ${version} from the npm registry; this happens once`);
  try {
    await fetchInto(folder, `${source}@${version}`);
  } catch (error) {
    const { stderr = "" } = error as { readonly stderr?: string };
    const [reason = describeError(error)] = stderr.match(/(?<=^npm error )(?!code ).+/m) ?? [];
    throw new StartError(`${source} ${version} cannot be fetched (${reason}); ${remedy}`, {
      cause: error,
    });
  }
  return program;
}

/**
 * Two commands may download the same package at once. The folder is created by an atomic rename, so the first command
 * to finish wins.
 */
async function fetchInto(folder: string, packageSpec: string): Promise<void> {
  await mkdir(dirname(folder), { recursive: true });
  await using staging = await mkdtempDisposable(`${folder}.`);
  const options = ["--ignore-scripts", "--no-save", "--no-audit", "--no-fund", "--no-global"];
  await withProgress(
    `Downloading ${packageSpec}`,
    promisify(execFile)("npm", ["install", "--prefix", staging.path, ...options, packageSpec]),
  );
  await rename(staging.path, folder).catch((error: unknown) => {
    if (!existsSync(folder)) throw error;
  });
}

function readPinnedVersion(dependency: string): string {
  const manifest = readFileSync(new URL("../../package.json", import.meta.url), "utf8");
  const { devDependencies } = JSON.parse(manifest) as {
    readonly devDependencies: Readonly<Record<string, string>>;
  };
  const { [dependency]: version = "latest" } = devDependencies;
  return version;
}
