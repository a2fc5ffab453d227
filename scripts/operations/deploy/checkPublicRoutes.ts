/** Compares `PUBLIC_ROUTES` with the routes of a release. A member only warns of a wrong one, and responds with 404. */
import type { Config } from "../../../node/src/config/config.ts";
import type { Release } from "../release/records.ts";
import { inspectServices } from "./inspectServices.ts";
import type { DeployOptions } from "./options.ts";
import type { Findings } from "./overriddenValues.ts";

export async function checkPublicRoutes(
  config: Config,
  release: Release,
  { record, values }: Pick<DeployOptions, "record" | "values">,
): Promise<Findings & { readonly served?: readonly string[] }> {
  const { publicRoutes: routes } = config;
  if (routes.length === 0) return { refusals: [], warnings: [] };
  const inspection = await inspectServices(config, release, record);
  if ("failure" in inspection)
    return {
      refusals: [],
      warnings: [`PUBLIC_ROUTES is not checked, because ${inspection.failure}`],
    };
  const { problem, known, served } = inspection;
  if (problem === null) return { refusals: [], warnings: [], served };
  const lacking = routes.filter((route) => !known.includes(route)).join(", ");
  const outdated = `release ${release.version} does not serve ${lacking}, which the deployment has in PUBLIC_ROUTES: add 'PUBLIC_ROUTES=${known.join()}' to this command`;
  return { refusals: ["PUBLIC_ROUTES" in values ? problem : outdated], warnings: [] };
}
