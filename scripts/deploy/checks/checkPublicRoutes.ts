/**
 * Loads the services of a release, and compares `PUBLIC_ROUTES` and `SITES` with their routes. A member starts even if
 * nobody can call a route.
 */
import type { Config } from "../../../node/src/config/config.ts";
import type { Release } from "../../release/records.ts";
import type { DeployOptions } from "../options.ts";
import { inspectServices } from "./inspectServices.ts";
import type { Findings } from "./overriddenValues.ts";

export async function checkPublicRoutes(
  config: Config,
  release: Release,
  { record, values }: Pick<DeployOptions, "record" | "values">,
): Promise<Findings & { readonly served?: readonly string[] }> {
  const { publicRoutes: routes, sites } = config;
  if (routes.length === 0 && release.service === undefined) return { refusals: [], warnings: [] };
  const inspection = await inspectServices(config, release, record);
  if ("failure" in inspection) {
    if (inspection.isCertain) return { refusals: [inspection.failure], warnings: [] };
    const warning = `the service and its routes are not checked, because ${inspection.failure}`;
    return { refusals: [], warnings: [warning] };
  }
  const mayLackSites = sites.length === 0 && release.service !== undefined;
  const { problem, known, served, signedIn } = inspection;
  const noSites = `SITES is not set, so nobody could sign in and call ${signedIn.join(", ")}: add the origin of your web page to this command, such as SITES=https://app.example`;
  const refusals = mayLackSites && signedIn.length > 0 ? [noSites] : [];
  if (problem === null) return { refusals, warnings: [], served };
  const lacking = routes.filter((route) => !known.includes(route)).join(", ");
  const outdated = `release ${release.version} does not serve ${lacking}, which the deployment has in PUBLIC_ROUTES: add 'PUBLIC_ROUTES=${known.join()}' to this command`;
  return { refusals: [...refusals, "PUBLIC_ROUTES" in values ? problem : outdated], warnings: [] };
}
