/** Puts the core node together from an installed package, for a service's image and for its rehearsal. */
import { cpSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** The package's `dist/core` has only the files that differ from those in `dist`. */
export function copyCore(installed: string, target: string): void {
  const [dist, core] = [join(installed, "dist"), join(installed, "dist/core")];
  for (const file of readFileSync(join(core, "files.txt"), "utf8").split("\n"))
    cpSync(join(existsSync(join(core, file)) ? core : dist, file), join(target, "dist", file));
}
