/** Compares `PUBLIC_ROUTES` with the routes of a release. A member only warns of a wrong one, and responds with 404. */
import { execFile } from "node:child_process";
import { mkdtempDisposable, realpath, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { Config } from "../../../node/src/config/config.ts";
import type { ServiceSelection } from "../../../node/src/services/catalog.ts";
import { describeError } from "../../lib/failure.ts";
import { exportCommit } from "../release/commit.ts";
import { findServiceProject, serviceFile } from "../release/project.ts";
import { noCommit, type Release } from "../release/records.ts";
import type { DeployOptions } from "./options.ts";
import type { Findings } from "./overriddenValues.ts";

export type RoutesQuestion = {
  readonly files: readonly string[];
  readonly selection: ServiceSelection;
  readonly routes: readonly string[];
};

export type RoutesAnswer = { readonly problem: string | null; readonly known: readonly string[] };

const program = fileURLToPath(new URL("./checkRoutesProgram.ts", import.meta.url));
const loadMsMax = 60_000;

export async function checkPublicRoutes(
  config: Config,
  release: Release,
  { record, values }: Pick<DeployOptions, "record" | "values">,
): Promise<Findings> {
  const { publicRoutes: routes, servicesOn, servicesOff } = config;
  if (routes.length === 0) return { refusals: [], warnings: [] };
  await using scratch = await mkdtempDisposable(join(tmpdir(), "routes-"));
  try {
    const files =
      config.services.length === 0 ? [] : [await exportService(release, record, scratch.path)];
    const question: RoutesQuestion = { files, selection: { servicesOn, servicesOff }, routes };
    // The service gets none of this process's secrets.
    const options = { env: {}, timeout: loadMsMax, killSignal: "SIGKILL" } as const;
    const { stdout } = await promisify(execFile)(
      process.execPath,
      [program, JSON.stringify(question)],
      options,
    );
    const { problem, known }: RoutesAnswer = JSON.parse(stdout.slice(stdout.lastIndexOf("\n")));
    if (problem === null) return { refusals: [], warnings: [] };
    const lacking = routes.filter((route) => !known.includes(route)).join(", ");
    const outdated = `release ${release.version} does not serve ${lacking}, which the deployment has in PUBLIC_ROUTES: add 'PUBLIC_ROUTES=${known.join()}' to this command`;
    return { refusals: ["PUBLIC_ROUTES" in values ? problem : outdated], warnings: [] };
  } catch (error) {
    // The message of a process that has failed begins with its whole command.
    const reason = String(Object(error).stderr ?? "").trim() || describeError(error);
    const warning = `PUBLIC_ROUTES is not checked, because the services of release ${release.version} cannot be loaded here: ${reason}`;
    return { refusals: [], warnings: [warning] };
  }
}

/** @returns the service's file as of the release's commit, with the packages that are installed now */
async function exportService(
  { service, gitCommit }: Release,
  record: string,
  scratch: string,
): Promise<string> {
  // The workspace of a rehearsal is not the project, but its record is a link into it.
  const project = findServiceProject() ?? findServiceProject(dirname(await realpath(record)));
  if (project === null || service === undefined)
    throw new Error("run this in the service's repository, after `npm ci`");
  if (gitCommit === noCommit) return join(project.folder, serviceFile);
  const folder = join(scratch, "service");
  await exportCommit(project.folder, { id: gitCommit }, folder);
  await symlink(join(project.folder, "node_modules"), join(folder, "node_modules"));
  return join(folder, serviceFile);
}
