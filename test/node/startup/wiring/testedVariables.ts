import { globSync, readFileSync } from "node:fs";
import type { VariableName } from "./testBed.ts";

/** The node reads these, but only the optional service `deployments` uses them. Their tests are with that service's. */
export const deploymentVariables: readonly VariableName[] = [
  "CAPACITY",
  "CAPACITY_MEMORY_MB",
  "DOCKER_SOCKET",
  "FRONT_PORTS",
];

/** The title of a variable's test begins with its name, as in "TLS_CERT, TLS_KEY: …". */
export function listTestedVariables(folder: string): readonly string[] {
  return globSync(`${folder}/*.test.ts`).flatMap((path) =>
    [...readFileSync(path, "utf8").matchAll(/^(?:test|linuxTest)\(\s*"([A-Z0-9_, ]+): /gm)].flatMap(
      ([, names = ""]) => names.split(", "),
    ),
  );
}
