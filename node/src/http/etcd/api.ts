/** All calls of etcd's API that have a single response. */

import { electionMethods } from "./elections.ts";
import { checkHealth } from "./health.ts";
import { maintenanceMethods } from "./maintenance.ts";
import type { Method } from "./method.ts";
import { methods } from "./methods.ts";

export const calls: Readonly<Record<string, Method>> = {
  ...methods,
  ...electionMethods,
  ...maintenanceMethods,
  "grpc.health.v1.Health/Check": checkHealth,
};
