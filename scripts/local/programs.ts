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

/**
 * @param anvilOverride a path to use instead of the one from npm
 * @throws StartError that says what is missing and how to get it
 */
export async function findPrograms(anvilOverride: string | undefined): Promise<Programs> {
  for (const program of [simulatorMain, nodeMain]) requireReadable(program);
  return {
    anvil:
      anvilOverride === undefined
        ? await findOrFetchFoundryProgram("anvil")
        : requireExecutable(anvilOverride, "ANVIL"),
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

function requireExecutable(path: string, source: string): string {
  try {
    accessSync(path, constants.X_OK);
    return path;
  } catch {
    throw new StartError(`${path} (from ${source}) is not an executable program`);
  }
}

function requireReadable(path: string): void {
  try {
    accessSync(path, constants.R_OK);
  } catch {
    throw new StartError(`${path} is missing: is this a complete checkout of the project?`);
  }
}
