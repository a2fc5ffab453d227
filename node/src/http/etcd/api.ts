/** All calls of etcd's API that have a single response. */

import { electionMethods } from "./elections.ts";
import { checkHealth } from "./health.ts";
import { maintenanceMethods } from "./maintenance.ts";
import type { Method } from "./method.ts";
import { methods } from "./methods.ts";
import { countTokenUse, publicMethods } from "./tokens.ts";

export const calls: Readonly<Record<string, Method>> = {
  ...Object.fromEntries(Object.entries(methods).map(withTokenUse)),
  ...electionMethods,
  ...maintenanceMethods,
  "grpc.health.v1.Health/Check": checkHealth,
};

/** The token of a public call is not checked, but the call keeps it in use, as in etcd. */
function withTokenUse([path, method]: [string, Method]): [string, Method] {
  const run: Method["run"] = (call, request) => {
    countTokenUse(call);
    return method.run(call, request);
  };
  return [path, publicMethods.has(path) ? { ...method, run } : method];
}
