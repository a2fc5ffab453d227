/**
 * Stands in for the images of a user's service. A recorded release gets its commit's files, and a made-up one gets the
 * project's files as they were at its first boot. All use the packages that the project has installed now.
 */
import { cp, mkdtemp, symlink } from "node:fs/promises";
import { join, relative } from "node:path";
import { pathToFileURL } from "node:url";
import { exportCommit } from "../../operations/release/commit.ts";
import { findServiceProject, imageFolder, serviceFile } from "../../operations/release/project.ts";
import { noCommit, readReleases } from "../../operations/release/records.ts";

/** @returns the arguments with which Node.js runs this image's node; null if the image has no service */
export type FindNodeArguments = (image: string) => Promise<readonly string[] | null>;

/** No image has these, and they may be large. */
const skipped = /^(\.git|\.cluster|node_modules|deployment)$|\.(tar|tgz)$/;

/**
 * @param records the files that list the rehearsal's releases
 * @param scratch outside the project, whose tests would otherwise find the copies
 */
export function createServiceFiles(records: readonly string[], scratch: string): FindNodeArguments {
  const project = findServiceProject();
  const folders = new Map<string, Promise<string>>();

  async function copyFiles(source: string, commit: string): Promise<string> {
    const folder = await mkdtemp(join(scratch, "image-"));
    if (commit !== noCommit) await exportCommit(source, { id: commit }, folder);
    else
      await cp(source, folder, {
        recursive: true,
        filter: (path) => !skipped.test(relative(source, path)),
      });
    await symlink(join(source, "node_modules"), join(folder, "node_modules"));
    return folder;
  }

  return async (image) => {
    if (project === null) return null;
    const releases = (await Promise.all(records.map(readReleases))).flat();
    const release = releases.find((each) => each.image === image);
    if (release?.service === undefined) return null;
    const folder = folders.get(release.gitCommit) ?? copyFiles(project.folder, release.gitCommit);
    folders.set(release.gitCommit, folder);
    // The service imports the project's copy of the package, so the node must be of that copy.
    const main = join(project.folder, "node_modules/dstack-cluster/dist/node/src/main.js");
    return ["--import", createRedirect(await folder), main];
  };
}

/** A module that loads the service from the folder. `SERVICES` cannot be changed instead, because it is measured. */
function createRedirect(folder: string): string {
  const [from, to] = [imageFolder, folder].map((path) =>
    JSON.stringify(pathToFileURL(join(path, serviceFile))),
  );
  const code = `process.getBuiltinModule("node:module").registerHooks({
    resolve: (name, context, next) => next(name === ${from} ? ${to} : name, context),
  });`;
  return `data:text/javascript,${encodeURIComponent(code)}`;
}
