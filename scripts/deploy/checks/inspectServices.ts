/** Loads the services of a release in another process, and reports what they declare. */
import { execFile } from "node:child_process";
import { mkdtempDisposable, realpath } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { Config } from "../../../node/src/config/config.ts";
import type { Format } from "../../../node/src/framework/formats.ts";
import type { ServiceSelection } from "../../../node/src/services/catalog.ts";
import type { Layout } from "../../../node/src/stateMachine/owners/layout.ts";
import { describeError } from "../../lib/failure.ts";
import { findServiceProject, imageFolder, serviceFile } from "../../release/project.ts";
import type { Release } from "../../release/records.ts";
import { createServiceFolder } from "../../release/serviceFolder.ts";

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

/** `isCertain` is false if this machine lacks the release's sources, so that nothing was tried. */
type InspectionFailure = { readonly failure: string; readonly isCertain: boolean };

const program = fileURLToPath(new URL("./inspectServicesProgram.ts", import.meta.url));
const loadMsMax = 60_000;

export async function inspectServices(
  { services, publicRoutes: routes, servicesOn, servicesOff }: Config,
  release: Release,
  record: string,
): Promise<Inspection | InspectionFailure> {
  await using scratch = await mkdtempDisposable(join(tmpdir(), "services-"));
  const cwd = await realpath(scratch.path);
  const subject = `the services of release ${release.version} cannot be loaded`;
  let omissions: readonly string[] = [];
  try {
    if (services.length > 0) omissions = await exportService(release, record, cwd);
  } catch (error) {
    return { failure: `${subject} here: ${describeError(error)}`, isCertain: false };
  }
  const files = services.length === 0 ? [] : [serviceFile];
  const request: InspectionRequest = { files, selection: { servicesOn, servicesOff }, routes };
  // The service gets none of this process's secrets.
  const options = { cwd, env: {}, timeout: loadMsMax, killSignal: "SIGKILL" } as const;
  try {
    const args = [program, JSON.stringify(request)];
    const { stdout } = await promisify(execFile)(process.execPath, args, options);
    return JSON.parse(stdout.slice(stdout.lastIndexOf("\n")));
  } catch (error) {
    // The message of a process that has failed begins with its whole command.
    const reason =
      String(Object(error).stderr ?? "").trim() ||
      `${serviceFile} ends the process while it loads, or takes over ${loadMsMax / 1_000} s`;
    const failure = [`${subject}: ${reason.replaceAll(cwd, imageFolder)}`, ...omissions].join("\n");
    return { failure, isCertain: true };
  }
}

/** @returns what the image leaves out */
async function exportService(
  release: Release,
  record: string,
  folder: string,
): Promise<readonly string[]> {
  // The workspace of a rehearsal is not the project, but its record is a link into it.
  const project = findServiceProject() ?? findServiceProject(dirname(await realpath(record)));
  if (project === null || release.service === undefined)
    throw new Error("run this in the service's repository, after `npm ci`");
  return await createServiceFolder(project.folder, release, folder);
}
