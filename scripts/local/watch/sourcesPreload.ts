/**
 * Preloaded into a node (`node --import`) under `start --watch`. The first process that imports one of the user's files
 * records it, and later processes get the recorded text. So the nodes run exactly the version that was checked, even if a
 * file has been saved again since. The records also list the files to watch.
 *
 * The environment variable DSTACK_CLUSTER_SOURCES is the version's folder. It has a file of JSON lines for each `Kind`.
 */
import { appendFileSync, existsSync, readFileSync, statSync } from "node:fs";
import { registerHooks } from "node:module";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

type Kind = "stamps" | "imports" | "sources";

const { DSTACK_CLUSTER_SOURCES: ownFolder, SERVICES: services = "" } = process.env;
if (ownFolder !== undefined) pinSources(ownFolder);

/** The files that have been saved, created or removed since they were recorded. */
export function listChangedFiles(folder: string): readonly string[] {
  const changed = readRecords(folder, "stamps").filter(
    ([file, stamp]) => stamp !== readStamp(file),
  );
  return [...new Set(changed.map(([file]) => file))];
}

function pinSources(folder: string): void {
  const recallStamp = openRecords(folder, "stamps");
  const recallImport = openRecords(folder, "imports");
  const recallSource = openRecords(folder, "sources");
  const watch = (file: string) => recallStamp(file, () => readStamp(file));
  const serviceUrls = services.split(",").map((file) => pathToFileURL(file).href);
  const ownUrls = new Set<string>();
  registerHooks({
    resolve(specifier, context, next) {
      const parent = serviceUrls.includes(specifier) ? specifier : (context.parentURL ?? "");
      if (parent !== specifier && !ownUrls.has(parent)) return next(specifier, context);
      // Before it is resolved, because a file that is missing may be created later.
      if (/^(\.|\/|file:)/.test(specifier)) watch(fileURLToPath(new URL(specifier, parent)));
      const key = JSON.stringify([parent, specifier, context.conditions]);
      const { url, ...resolved } = recallImport(key, () => next(specifier, context));
      const isPackage = specifier.startsWith("dstack-cluster/") || url.includes("/node_modules/");
      if (!isPackage && /^file:.*\.([cm]?[jt]s|json)$/.test(url)) ownUrls.add(url);
      return { ...resolved, url, shortCircuit: true };
    },
    load(url, context, next) {
      if (!ownUrls.has(url)) return next(url, context);
      watch(fileURLToPath(url));
      return recallSource(url, () => {
        const { format, source } = next(url, context);
        return { format, source: String(source), shortCircuit: true };
      });
    },
  });
}

/** @returns a function that returns a key's recorded value, or else computes and records it */
function openRecords(folder: string, kind: Kind) {
  const values = new Map(readRecords(folder, kind));
  return <Value>(key: string, compute: () => Value): Value => {
    if (!values.has(key)) {
      values.set(key, compute());
      appendFileSync(join(folder, kind), `${JSON.stringify([key, values.get(key)])}\n`);
    }
    return values.get(key) as Value;
  };
}

function readRecords(folder: string, kind: Kind): readonly (readonly [string, unknown])[] {
  const file = join(folder, kind);
  // The last line is empty, or is still being written.
  const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(0, -1) : [];
  return lines.map((line) => JSON.parse(line));
}

function readStamp(file: string): string {
  try {
    const { ino, size, mtimeMs } = statSync(file);
    return `${ino} ${size} ${mtimeMs}`;
  } catch {
    return "missing";
  }
}
