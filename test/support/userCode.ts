/** Runs code that a user would write on this project's sources. */
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";

const toUrl = (path: string) => pathToFileURL(resolve(path)).href;
/** The package's own name leads to `dist/`, which may be older than the sources. */
const modules: Readonly<Record<string, string>> = {
  "dstack-cluster/service": toUrl("node/src/framework/service.ts"),
  "dstack-cluster/contracts": toUrl("node/src/services/contracts/library.ts"),
  "dstack-cluster/testing": toUrl("node/src/testing/inMemory.ts"),
  "node:test": import.meta.resolve("vitest"),
  viem: import.meta.resolve("viem"),
};

/** @returns code that loads in any folder */
export function redirectImports(code: string): string {
  return code.replaceAll(/from "(.+?)"/g, (_, name) => `from "${modules[name] ?? name}"`);
}
