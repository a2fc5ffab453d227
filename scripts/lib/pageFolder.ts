/** Where a service has its web page. */
import { existsSync } from "node:fs";
import { dirname, join, resolve } from "node:path";

/** The file beside a page that has the options of `openCluster`. */
export const pageOptionsName = "cluster.json";

/**
 * A page is in the folder `page` beside the service's file, or in a folder that is named like that file.
 *
 * @param services files, as in `SERVICES`
 */
export function findPageFolder(services: string): string | null {
  const folders = services
    .split(",")
    .flatMap((file) =>
      file === "" ? [] : [file.replace(/\.\w+$/, ""), join(dirname(file), "page")],
    );
  const found = folders.find((folder) => existsSync(join(folder, "index.html")));
  return found === undefined ? null : resolve(found);
}
