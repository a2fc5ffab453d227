/**
 * A service has the same working folder wherever it runs: the one in which npm runs its tests. The node changes to that
 * folder, so its own paths must not be relative any more.
 */
import { existsSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { Config } from "../config/config.ts";

/**
 * Changes to the folder of the nearest package.json above the first service's file. Without one, it stays.
 *
 * @returns the configuration, with paths that mean the same as before
 */
export function enterServiceFolder(config: Config): Config {
  const [file] = config.services;
  if (file === undefined) return config;
  const { tls, dstackEndpoint: agent } = config;
  const absolute: Config = {
    ...config,
    services: config.services.map((each) => resolve(each)),
    dataDir: resolve(config.dataDir),
    logDir: config.logDir && resolve(config.logDir),
    walletSecret: config.walletSecret && resolve(config.walletSecret),
    healthFile: config.healthFile && resolve(config.healthFile),
    sharedPortsFile: config.sharedPortsFile && resolve(config.sharedPortsFile),
    dockerSocket: config.dockerSocket && resolve(config.dockerSocket),
    attestationRoot: config.attestationRoot && resolve(config.attestationRoot),
    osMeasurements: config.osMeasurements && resolve(config.osMeasurements),
    dstackEndpoint: agent === undefined || URL.canParse(agent) ? agent : resolve(agent),
    tls:
      tls.kind === "files"
        ? { ...tls, certificate: resolve(tls.certificate), key: resolve(tls.key) }
        : tls,
  };
  // A rehearsal redirects the file's URL.
  let folder = dirname(fileURLToPath(import.meta.resolve(pathToFileURL(file).href)));
  while (!existsSync(join(folder, "package.json"))) {
    if (folder === dirname(folder)) return config;
    folder = dirname(folder);
  }
  process.chdir(folder);
  return absolute;
}
