/** Finds the programs that a local cluster runs, before anything starts. */
import { accessSync, constants } from "node:fs";
import { fileURLToPath } from "node:url";
import { findBundle } from "../lib/bundles.ts";
import { StartError } from "../lib/failure.ts";
import { findOrFetchFoundryProgram } from "../lib/foundry.ts";

export type Programs = {
  /** The path of anvil's binary itself. Killing the npm package's wrapper would leave the binary running. */
  readonly anvil: string;
  /** The Node.js binary that runs this process, so that all processes use the same version. */
  readonly node: string;
  readonly simulatorMain: string;
  readonly nodeMain: string;
};

const simulatorMain = fileURLToPath(new URL("../../simulator/src/main.ts", import.meta.url));
export const nodeMain = fileURLToPath(new URL("../../node/src/main.ts", import.meta.url));

/** @throws StartError that says what is missing and how to get it */
export async function findPrograms(): Promise<Programs> {
  for (const program of [simulatorMain, nodeMain]) requireReadable(program);
  return {
    anvil: await findOrFetchFoundryProgram("anvil"),
    node: process.execPath,
    // Looked up at each use, because the clone may change while a cluster runs.
    get simulatorMain() {
      return findBundle("simulator/src/main.ts") ?? simulatorMain;
    },
    get nodeMain() {
      return findBundle("node/src/main.ts") ?? nodeMain;
    },
  };
}

function requireReadable(path: string): void {
  try {
    accessSync(path, constants.R_OK);
  } catch {
    throw new StartError(`${path} is missing: is this a complete checkout of the project?`);
  }
}
