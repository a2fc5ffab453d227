import { readFileSync } from "node:fs";
import { listSources } from "../../support/imports.ts";

/** @returns the sources that rename, link or sync files, sorted */
export function listFileMovers(): string[] {
  const imported = /\b(?:rename|link|fsync|fdatasync)(?:Sync)?\b[\w\s,]*\} from "node:fs/;
  const called = /flush: true|\bopen\(.*\.(?:data)?sync\(\)|\bfs\.(?:promises\.)?rename/s;
  const found = ["node", "scripts", "simulator"].flatMap(listSources).filter((file) => {
    const text = readFileSync(file, "utf8");
    return imported.test(text) || called.test(text);
  });
  return found.sort();
}
