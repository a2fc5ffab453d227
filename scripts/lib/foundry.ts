/** Foundry's programs. */
import { accessSync, constants } from "node:fs";
import { createRequire } from "node:module";
import { StartError } from "./failure.ts";
import { npmProgram } from "./npmProgram.ts";

export type FoundryProgram = "anvil" | "cast" | "forge";

/**
 * The path of the native binary that `npm ci` installs. The wrapper in `node_modules/.bin` is avoided: it exits with 0
 * even if the program fails, and killing the wrapper leaves the program running.
 *
 * @throws Error if the program is not installed for this platform
 */
export function foundryProgram(name: FoundryProgram): string {
  const source = platformPackage(name);
  try {
    return createRequire(import.meta.url).resolve(`${source}/bin/${name}`);
  } catch (error) {
    throw new Error(`${name} is missing: the npm package ${source} is not installed`, {
      cause: error,
    });
  }
}

/**
 * Like `foundryProgram`, but takes anvil from the variable ANVIL, and downloads a program that is not installed.
 *
 * @throws StartError with advice on other ways to get the program
 */
export async function findOrFetchFoundryProgram(name: FoundryProgram): Promise<string> {
  const { ANVIL: path = "" } = process.env;
  if (name === "anvil" && path !== "") return requireExecutable(path);
  try {
    return foundryProgram(name);
  } catch {
    const dependency = `@foundry-rs/${name}`;
    const program = { dependency, source: platformPackage(name), file: `bin/${name}` };
    const anvilHint = name === "anvil" ? ", or set ANVIL to the path of one" : "";
    return npmProgram(program, `install ${dependency} with npm${anvilHint}`);
  }
}

function requireExecutable(path: string): string {
  try {
    accessSync(path, constants.X_OK);
    return path;
  } catch {
    throw new StartError(`${path} (from ANVIL) is not an executable program`);
  }
}

function platformPackage(name: FoundryProgram): string {
  const architecture = process.arch === "x64" ? "amd64" : process.arch;
  return `@foundry-rs/${name}-${process.platform}-${architecture}`;
}
