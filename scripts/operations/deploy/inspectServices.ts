/** Loads the services of a release in another process, and reports what they declare. */
import { execFile } from "node:child_process";
import { mkdtempDisposable, realpath, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { Config } from "../../../node/src/config/config.ts";
import type { Format } from "../../../node/src/framework/formats.ts";
import type { ServiceSelection } from "../../../node/src/services/catalog.ts";
import type { Layout } from "../../../node/src/stateMachine/owners/layout.ts";
import { describeError } from "../../lib/failure.ts";
import { exportCommit } from "../release/commit.ts";
import { findServiceProject, serviceFile } from "../release/project.ts";
import { noCommit, type Release } from "../release/records.ts";

export type InspectionRequest = {
  readonly files: readonly string[];
  readonly selection: ServiceSelection;
  readonly routes: readonly string[];
};

export type Inspection = {
  /** What is wrong with `PUBLIC_ROUTES`. */
  readonly problem: string | null;
  /** The routes of `PUBLIC_ROUTES` that are right. */
  readonly known: readonly string[];
  /** `PUBLIC_ROUTES`, with the routes that `open` stands for. */
  readonly served: readonly string[];
  /** The routes that only the pages of `SITES` can call. */
  readonly signedIn: readonly string[];
  readonly services: readonly {
    readonly name: string;
    readonly keys: Layout["keys"];
    readonly formats: readonly Omit<Format, "schema">[];
  }[];
};

const program = fileURLToPath(new URL("./inspectServicesProgram.ts", import.meta.url));
const loadMsMax = 60_000;

export async function inspectServices(
  { services, publicRoutes: routes, servicesOn, servicesOff }: Config,
  release: Release,
  record: string,
): Promise<Inspection | { readonly failure: string }> {
  await using scratch = await mkdtempDisposable(join(tmpdir(), "services-"));
  try {
    const files = services.length === 0 ? [] : [await exportService(release, record, scratch.path)];
    const request: InspectionRequest = { files, selection: { servicesOn, servicesOff }, routes };
    // The service gets none of this process's secrets.
    const options = { env: {}, timeout: loadMsMax, killSignal: "SIGKILL" } as const;
    const { stdout } = await promisify(execFile)(
      process.execPath,
      [program, JSON.stringify(request)],
      options,
    );
    return JSON.parse(stdout.slice(stdout.lastIndexOf("\n")));
  } catch (error) {
    // The message of a process that has failed begins with its whole command.
    const reason = String(Object(error).stderr ?? "").trim() || describeError(error);
    return {
      failure: `the services of release ${release.version} cannot be loaded here: ${reason}`,
    };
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
