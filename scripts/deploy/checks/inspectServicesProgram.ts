/** A process of `inspectServices`, because it runs the user's service. It loads the services as a member does. */
import { writeSync } from "node:fs";
import { getErrorMessage } from "../../../node/src/errors.ts";
import { describeFormats } from "../../../node/src/framework/formats.ts";
import { declareLayout } from "../../../node/src/framework/versions.ts";
import {
  expandPublicRoutes,
  findPublicRoutesProblem,
} from "../../../node/src/http/routes/publicRoutes.ts";
import { loadServiceSet } from "../../../node/src/startup/services.ts";
import type { Inspection, InspectionRequest } from "./inspectServices.ts";

const { files, selection, routes }: InspectionRequest = JSON.parse(process.argv[2] ?? "");
const { services, ownServices } = await loadServiceSet(
  files,
  undefined,
  selection,
  () => undefined,
).catch((error: unknown) => {
  writeSync(process.stderr.fd, getErrorMessage(error));
  return process.exit(1);
});
const findProblem = (listed: readonly string[]) =>
  findPublicRoutesProblem(services, expandPublicRoutes(ownServices, listed));
const inspection: Inspection = {
  problem: findProblem(routes),
  known: routes.filter((route) => findProblem([route]) === null),
  served: expandPublicRoutes(ownServices, routes),
  signedIn: services
    .flatMap(({ calls }) => [...calls.values()])
    .flatMap(({ route, options }) => (options.signedIn ? route : [])),
  services: services.map((service) => ({
    name: service.name,
    keys: declareLayout(service).keys,
    formats: describeFormats([service]).map(({ schema: _, ...format }) => format),
  })),
};
// The service may have printed something, and may keep the process alive.
process.stdout.write(`\n${JSON.stringify(inspection)}`, () => process.exit());
