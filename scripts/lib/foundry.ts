/** Foundry's programs. */
import { createRequire } from "node:module";
import { npmProgram } from "./npmProgram.ts";

export type FoundryProgram = "anvil" | "cast" | "forge";

/**
 * Path of the program itself, as `npm ci` installs it. The wrapper in `node_modules/.bin` exits with 0 even if the program
 * fails, and leaves it running when the wrapper is killed.
 *
 * @throws Error if it is not installed for this platform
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
 * The same; if it is not installed, it is fetched.
 *
 * @throws StartError that says what else can be done
 */
export async function findOrFetchFoundryProgram(name: FoundryProgram): Promise<string> {
  try {
    return foundryProgram(name);
  } catch {
    const dependency = `@foundry-rs/${name}`;
    const program = { dependency, source: platformPackage(name), file: `bin/${name}` };
    const path = name === "anvil" ? ", or set ANVIL to the path of one" : "";
    return npmProgram(program, `install ${dependency} with npm${path}`);
  }
}

function platformPackage(name: FoundryProgram): string {
  const architecture = process.arch === "x64" ? "amd64" : process.arch;
  return `@foundry-rs/${name}-${process.platform}-${architecture}`;
}
