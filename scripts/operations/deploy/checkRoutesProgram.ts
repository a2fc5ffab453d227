/** A process of `checkPublicRoutes`, because it runs the user's service. It loads the services as a member does. */
import { writeSync } from "node:fs";
import { getErrorMessage } from "../../../node/src/errors.ts";
import { findPublicRoutesProblem } from "../../../node/src/http/routes/publicRoutes.ts";
import { loadServices } from "../../../node/src/startup/services.ts";
import type { RoutesAnswer, RoutesQuestion } from "./checkPublicRoutes.ts";

const { files, selection, routes }: RoutesQuestion = JSON.parse(process.argv[2] ?? "");
const services = await loadServices(files, undefined, selection, () => undefined).catch(
  (error: unknown) => {
    writeSync(process.stderr.fd, getErrorMessage(error));
    return process.exit(1);
  },
);
const answer: RoutesAnswer = {
  problem: findPublicRoutesProblem(services, routes),
  known: routes.filter((route) => findPublicRoutesProblem(services, [route]) === null),
};
// The service may have printed something, and may keep the process alive.
process.stdout.write(`\n${JSON.stringify(answer)}`, () => process.exit());
