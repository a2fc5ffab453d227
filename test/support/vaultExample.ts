/** The example vault, for tests that run the sources. */
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";

export const vaultPath = resolve("scripts/examples/privateState/vault.ts");

/** The package's own name leads to `dist/`, which may be older than the sources. @returns the copy's path */
export function copyVault(folder: string): string {
  const framework = pathToFileURL(resolve("node/src/framework/service.ts")).href;
  const path = join(folder, "vault.mts");
  writeFileSync(path, readFileSync(vaultPath, "utf8").replace("dstack-cluster/service", framework));
  return path;
}
