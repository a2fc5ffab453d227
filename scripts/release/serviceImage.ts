/**
 * Turns a service's folder, after `npm ci`, into the files of its image: `serviceImage.js core|node`. Users' Dockerfiles
 * start this program by a path in the package, which `build/package.ts` provides.
 *
 * `core` keeps only the node without the optional services, and the library for contracts if the service imports it.
 * Packages stay only if that node or the service depends on them. At the end the service is loaded, so an image in which
 * it could not start is not made. Neither is one with declarations that make members disagree, of which a deployed member
 * only warns.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, renameSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { copyCore } from "./copyCore.ts";
import { removeLeftovers, removeUnusedPackages } from "./serviceFolder.ts";

const own = resolve("node_modules/dstack-cluster");
const loadMsMax = 60_000;
/** Node.js itself never exits with it. */
const usesContractsStatus = 100;
/** The user `node` of the base image, who cannot change the image's files. */
const nodeUser = { uid: 1_000, gid: 1_000 };

function keepOnlyCore(): void {
  const kept = `${own}.core`;
  copyCore(own, kept);
  // npm has put packages here if the service depends on other versions of them.
  for (const name of ["package.json", "LICENSE", "node_modules"])
    if (existsSync(join(own, name))) renameSync(join(own, name), join(kept, name));
  rmSync(own, { recursive: true });
  renameSync(kept, own);
}

/** @returns null if the image's node cannot load the service; the reason is then printed */
function loadService(): { readonly usesContracts: boolean } | null {
  const program = `
    let status = 0;
    (await import("node:module")).registerHooks({
      load(url, context, next) {
        if (url.endsWith("/node/src/services/contracts/library.js")) status = ${usesContractsStatus};
        return next(url, context);
      },
    });
    const { loadServices } = await import("${own}/dist/node/src/startup/services.js");
    await loadServices(["service.ts"]).catch(({ message }) => process.exit(console.error(message) ?? 1));
    process.exit(status);`;
  const options = {
    ...nodeUser,
    stdio: "inherit",
    timeout: loadMsMax,
    killSignal: "SIGKILL",
  } as const;
  const { status } = spawnSync(
    process.execPath,
    ["--input-type=module", "--eval", program],
    options,
  );
  return status === 0 || status === usesContractsStatus ? { usesContracts: status !== 0 } : null;
}

const isCore = process.argv[2] === "core";
if (isCore) keepOnlyCore();
removeUnusedPackages(resolve("."), isCore);
removeLeftovers(".");
rmSync(join(own, "dist/core"), { recursive: true, force: true });
// An .npmrc may have a token. A glob would skip hidden folders.
execFileSync("find", [".", "-name", ".npmrc", "-delete"]);
execFileSync("chmod", ["-R", "u=rwX,go=rX", "."]);
const loaded = loadService();
if (isCore && loaded?.usesContracts === false)
  for (const name of ["contracts", "events"])
    rmSync(join(own, "dist/node/src/services", name), { recursive: true });
if (loaded === null) {
  process.stderr.write(
    "error: the service does not load in its image, for the reason above. The image has only committed files and the packages in `dependencies`. " +
      "No install script has run, and onEvents needs `release --full`.\n",
  );
  process.exitCode = 1;
}
