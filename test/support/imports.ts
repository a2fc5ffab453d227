/** The imports between the project's own files, including imports of types. */
import { globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

export type Import = { readonly from: string; readonly to: string };

/** @returns the paths of the TypeScript and JavaScript files below a folder, relative to the project's root */
export function listSources(folder: string): string[] {
  return globSync(`${folder}/**/*.{ts,js}`, { exclude: ["**/node_modules"] }).toSorted();
}

/** @returns what a file names after `from` or `import`, packages included */
export function readSpecifiers(file: string): string[] {
  const matches = readFileSync(file, "utf8").matchAll(/\b(?:from|import) ?\(?\s*"([^"]+)"/g);
  return [...matches].map(([, specifier = ""]) => specifier);
}

export function listImports(folder: string): Import[] {
  return listSources(folder).flatMap((from) =>
    readSpecifiers(from)
      .filter((specifier) => specifier.startsWith("."))
      .map((specifier) => ({ from, to: join(dirname(from), specifier) })),
  );
}

/** @returns one cycle for each import that closes one, such as `a -> b -> a` */
export function findCycles(imports: readonly Import[]): string[] {
  const importsByFile = Map.groupBy(imports, ({ from }) => from);
  const visited = new Set<string>();
  const cycles = new Set<string>();
  function visit(file: string, path: readonly string[]): void {
    if (path.includes(file)) cycles.add([...path.slice(path.indexOf(file)), file].join(" -> "));
    if (visited.has(file)) return;
    visited.add(file);
    for (const { to } of importsByFile.get(file) ?? []) visit(to, [...path, file]);
  }
  for (const file of importsByFile.keys()) visit(file, []);
  return [...cycles];
}
