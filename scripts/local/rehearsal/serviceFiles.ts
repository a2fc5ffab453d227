/**
 * Stands in for the images of a user's service. A recorded release gets its commit's files, and a made-up one gets the
 * project's files as they were at its first boot. A core release runs the same program as its image.
 */
import { mkdtemp, realpath, symlink } from "node:fs/promises";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { printError } from "../../lib/terminal.ts";
import { copyCore } from "../../release/copyCore.ts";
import { findServiceProject, imageFolder, serviceFile } from "../../release/project.ts";
import { isCoreVersion, type Release, readReleases } from "../../release/records.ts";
import { createServiceFolder } from "../../release/serviceFolder.ts";

/** @returns the arguments with which Node.js runs this image's node; null if the image has no service */
export type FindNodeArguments = (image: string) => Promise<readonly string[] | null>;

/**
 * @param records the files that list the rehearsal's releases
 * @param scratch outside the project, whose tests would otherwise find the copies
 */
export function createServiceFiles(records: readonly string[], scratch: string): FindNodeArguments {
  const project = findServiceProject();
  const folders = new Map<string, Promise<string>>();
  const cores = new Map<string, Promise<string>>();

  async function copyFiles(source: string, release: Release): Promise<string> {
    const folder = await realpath(await mkdtemp(join(scratch, "image-")));
    for (const line of await createServiceFolder(source, release, folder))
      printError(`warning: ${line}`);
    return folder;
  }

  /** @returns a package that has only the core node, and finds the same dependencies as the installed one */
  async function createCore(installed: string): Promise<string> {
    const parent = await realpath(await mkdtemp(join(scratch, "core-")));
    const folder = join(parent, "package");
    copyCore(installed, folder);
    await symlink(join(installed, ".."), join(parent, "node_modules"));
    for (const name of ["package.json", "node_modules"])
      await symlink(join(installed, name), join(folder, name));
    return folder;
  }

  return async (image) => {
    if (project === null) return null;
    const releases = (await Promise.all(records.map(readReleases))).flat();
    const release = releases.find((each) => each.image === image);
    if (release?.service === undefined) return null;
    const key = `${release.gitCommit} ${isCoreVersion(release.version)}`;
    const folder = folders.getOrInsertComputed(key, () => copyFiles(project.folder, release));
    const installed = await realpath(join(project.folder, "node_modules/dstack-cluster"));
    const own = isCoreVersion(release.version)
      ? await cores.getOrInsertComputed(installed, createCore)
      : installed;
    const redirect = createRedirect(await folder, installed, own);
    return ["--import", redirect, join(own, "dist/node/src/main.js")];
  };
}

/**
 * A module that loads the service from the folder. `SERVICES` cannot be changed instead, because it is measured. The
 * service gets the node's own copy of the package in place of the installed one.
 */
function createRedirect(folder: string, installed: string, own: string): string {
  const quote = (...parts: string[]) => JSON.stringify(pathToFileURL(join(...parts)));
  const [from, to] = [imageFolder, folder].map((path) => quote(path, serviceFile));
  const code = `process.getBuiltinModule("node:module").registerHooks({
    resolve(name, context, next) {
      const found = next(name === ${from} ? ${to} : name, context);
      return { ...found, url: found.url.replace(${quote(installed, "dist/")}, () => ${quote(own, "dist/")}) };
    },
  });`;
  return `data:text/javascript,${encodeURIComponent(code)}`;
}
