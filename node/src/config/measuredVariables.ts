/**
 * Compares a node's environment with the compose file that its CVM measured at this boot.
 *
 * After a power cut, Docker restarts the containers of the previous boot, even if the host has installed another compose
 * file since. Their quotes would then name a file that they were not created from. So the name of the node's service
 * contains a hash of the images and values in its file, and the container gets that name in `MEASURED_SERVICE`.
 */
import { z } from "zod";
import { variableNames } from "./config.ts";
import { containerVariables, hostSettableVariables } from "./hostVariables.ts";
import type { Environment } from "./values.ts";

/** A node with a simulated guest agent has no container, and shares its machine's ports and folders with other nodes. */
export const simulatedVariables: readonly string[] = [
  ...containerVariables,
  "SHARED_PORTS",
  "SHARED_PORTS_FILE",
  "HEALTH_FILE",
];

const composeSchema = z.object({ services: z.record(z.string(), z.unknown()) });
const serviceSchema = z.object({ environment: z.record(z.string(), z.string()) });

/**
 * Returns the names of the variables that differ. `MEASURED_SERVICE` is among them if the release differs. The result
 * is empty if neither the file nor the environment has that variable, as in a local cluster.
 *
 * @param composeFile the `docker_compose_file` of the measured app-compose.json
 */
export function findUnmeasuredVariables(
  composeFile: string,
  environment: Environment,
): readonly string[] {
  const { MEASURED_SERVICE = "", DSTACK_SIMULATOR_ENDPOINT = "" } = environment;
  const measured = readNodeEnvironment(composeFile);
  if (measured === null) return MEASURED_SERVICE === "" ? [] : ["MEASURED_SERVICE"];
  const exempt = [
    ...hostSettableVariables,
    ...(DSTACK_SIMULATOR_ENDPOINT === "" ? [] : simulatedVariables),
  ];
  return [...new Set([...Object.keys(measured), ...variableNames])]
    .filter((name) => !exempt.includes(name))
    .filter((name) => (measured[name] ?? "").replaceAll("$$", "$") !== (environment[name] ?? ""));
}

/** Generated compose files are JSON. Returns null for any other file. */
function readNodeEnvironment(composeFile: string): Environment | null {
  const { services = {} } = composeSchema.safeParse(parseJson(composeFile)).data ?? {};
  for (const [name, service] of Object.entries(services)) {
    const { environment = {} } = serviceSchema.safeParse(service).data ?? {};
    const { MEASURED_SERVICE } = environment;
    if (MEASURED_SERVICE === name) return environment;
  }
  return null;
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
