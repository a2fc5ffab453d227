/**
 * The services of this node: the built-in services, and the services named in the configuration, which may replace
 * built-in services.
 */
import { basename, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import type { Config } from "../config/config.ts";
import { ClusterError, getErrorMessage } from "../errors.ts";
import type { AnyService } from "../framework/anyService.ts";
import { findDisagreements } from "../framework/disagreements.ts";
import {
  expandPublicRoutes,
  findPublicRoutesProblem,
  openPublicRoutes,
} from "../http/routes/publicRoutes.ts";
import { findTakenRoutes } from "../http/routes/table.ts";
import {
  availableNames,
  type ExternalSystems,
  findSelectionProblem,
  listDisabled,
  loadBuiltIn,
  noExternalSystems,
  replaceableRoutes,
  type ServiceSelection,
} from "../services/load.ts";
import { compareWithSecondLoad } from "./secondLoad.ts";

export type ServicesFault = { readonly code: "services.unusable" };
export class ServicesError extends ClusterError<ServicesFault> {}

/** Reports a mistake with which a member can still run. If it is null, the mistake is refused. */
type Warn = ((problem: string) => void) | null;

/** @throws ServicesError */
export async function loadConfiguredServices(
  config: Config,
  warn: Warn,
): Promise<readonly AnyService[]> {
  const { services, ownServices } = await loadServiceSet(config.services, config, config, warn);
  const routes = expandPublicRoutes(ownServices, config.publicRoutes);
  const problem = findPublicRoutesProblem(services, routes);
  if (problem !== null) {
    if (warn === null) throw new ServicesError({ code: "services.unusable" }, problem);
    warn(problem);
  }
  return openPublicRoutes(services, routes);
}

/** @throws ServicesError */
export async function loadServices(
  ...args: Parameters<typeof loadServiceSet>
): Promise<readonly AnyService[]> {
  return (await loadServiceSet(...args)).services;
}

/**
 * @param files modules that export one or more services
 * @param selection which built-in services to run
 * @returns all services, and those among them that come from the files
 * @throws ServicesError with the file's name, and what was expected
 */
export async function loadServiceSet(
  files: readonly string[],
  externalSystems: ExternalSystems = noExternalSystems,
  selection: ServiceSelection = { servicesOn: null, servicesOff: [] },
  warn: Warn = null,
): Promise<Record<"services" | "ownServices", readonly AnyService[]>> {
  const problem = findSelectionProblem(selection, externalSystems, availableNames);
  if (problem !== null) throw new ServicesError({ code: "services.unusable" }, problem);
  const disabled = listDisabled(selection, availableNames);
  const builtIn = await loadBuiltIn(externalSystems, disabled);
  const exported = await Promise.all(files.map((file) => loadServiceFile(file, warn)));
  // One file may export again what another one exports.
  const loaded = [...new Set(exported.flat())];
  for (const [index, { name }] of loaded.entries()) {
    const isDuplicate = loaded.findIndex((other) => other.name === name) < index;
    if (isDuplicate) throw servicesError(`two services are named "${name}"`);
  }
  const listener = loaded.find(({ fields }) => "chainHandlers" in fields);
  if (listener !== undefined && disabled.includes("events")) {
    throw servicesError(
      `${listener.name} handles the events of contracts, but the service events is off: turn it on with SERVICES_ON or SERVICES_OFF. A release and its deployment also need --full`,
    );
  }
  const kept = builtIn.filter(({ name }) => loaded.every((other) => other.name !== name));
  const services = [...kept.map((each): AnyService => ({ ...each, isBuiltIn: true })), ...loaded];
  const taken = findTakenRoutes(services, replaceableRoutes);
  if (taken.length > 0) throw servicesError(taken.join("\n"));
  return { services, ownServices: loaded };
}

async function loadServiceFile(file: string, warn: Warn): Promise<readonly AnyService[]> {
  const url = pathToFileURL(resolve(file)).href;
  const exported = await import(url).catch((error: unknown) => {
    throw servicesError(
      `${file} cannot be loaded: ${getErrorMessage(error)}${describeLine(error, file)}`,
    );
  });
  const services = [...new Set(Object.values(exported).filter(isService))];
  if (services.length === 0)
    throw servicesError(
      `${file} exports no service: expected the result of service() itself, as in \`export const shop = service(…)\`. A list of services does not count, nor does the result of timer(), effect() or report()`,
    );
  // A member that only warns must run as before, so it neither makes up rows nor loads the file twice.
  const problems = services.flatMap((service) => [
    ...findDisagreements(service, warn === null),
    ...findUnsafeHandlers(service),
  ]);
  // A rehearsal redirects the file's URL, but only in this process.
  if (warn === null && problems.length === 0)
    problems.push(...compareWithSecondLoad(import.meta.resolve(url), services));
  if (warn === null && problems.length > 0) throw servicesError(problems.join("\n"));
  for (const problem of problems) warn?.(problem);
  return services;
}

/** Root chooses what `onEvents` delivers. So a service that root must not be able to steer cannot use it. */
function findUnsafeHandlers(service: AnyService): readonly string[] {
  const hasTrustedFields = Object.values(service.fields).some(
    ({ options }) => options.private === true || options.provable === true,
  );
  if (!service.usesOnEvents || (!hasTrustedFields && service.effects.size === 0)) return [];
  return [
    `${service.name} has effects, or private or provable tables, but root chooses the contract and the ABI of its onEvents: expected contract() from dstack-cluster/contracts in its place. Give it the source's name, and keep ...onChain in the tables for that release, so that no event is handled twice`,
  ];
}

/** A stack names the file by its path or by its URL, after any links are resolved. */
function describeLine(error: unknown, file: string): string {
  const stack = error instanceof Error ? (error.stack ?? "") : "";
  const names = [basename(file), basename(pathToFileURL(file).pathname)];
  const isInFile = ([, name = ""]: RegExpExecArray) => names.includes(name);
  const position = [...stack.matchAll(/[/\\]([^/\\\n]+?):(\d+)/g)].find(isInFile);
  if (position !== undefined) return ` (line ${position[2]})`;
  // The stack of a syntax error begins with its place, which may be in an imported file.
  const [, name, line] = /^(?:file:|\/).*\/(.+):(\d+)\n/.exec(stack) ?? [];
  return name === undefined ? "" : ` (line ${line} of ${name})`;
}

function isService(exported: unknown): exported is AnyService {
  if (typeof exported !== "object" || exported === null) return false;
  return "calls" in exported && "fields" in exported && "effects" in exported;
}

function servicesError(reason: string): ServicesError {
  return new ServicesError({ code: "services.unusable" }, `SERVICES: ${reason}`);
}
