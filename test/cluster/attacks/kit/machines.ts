/** Machines of malicious hosts. They belong to the same KMS, because they use the cluster's seed. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import {
  type Simulator,
  type SimulatorOptions,
  startSimulator,
} from "../../../support/simulator.ts";
import type { Arena } from "./arena.ts";

type MachineOptions = Pick<SimulatorOptions, "faults" | "args"> & {
  readonly names: readonly string[];
};

/** Ends with the test. */
export async function startMachine({
  names,
  args = [],
  faults = [],
}: MachineOptions): Promise<Simulator> {
  const instances = names.flatMap((name) => ["--instance", name]);
  const simulator = await startSimulator({ faults, args: [...instances, ...args] });
  onTestFinished(() => simulator.stop());
  return simulator;
}

/**
 * A machine with an image that the contract does not list. A real KMS would ask the contract, and refuse the keys.
 */
export async function startMachineWithOtherImage(
  arena: Arena,
  names: readonly string[],
): Promise<Simulator> {
  const file = join(arena.cluster.layout.logDir, "other-compose.json");
  await writeFile(file, '{"manifest_version":2,"name":"another","runner":"docker-compose"}');
  return await startMachine({ names, args: [...sameAppArgs(arena), "--app-compose", file] });
}

export const getNodeName = (arena: Arena, position: number): string =>
  arena.cluster.nodes[position]?.name ?? "";
export const sameAppArgs = ({ cluster }: Arena): readonly string[] => [
  "--app-id",
  cluster.deployment.appId,
];
