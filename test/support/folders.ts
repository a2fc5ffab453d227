/** Empty folders that are removed again. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, onTestFinished } from "vitest";

/** A folder for one test. Call it in the test or in `beforeEach`. */
export function temporaryFolder(): string {
  return folderUntil(onTestFinished);
}

/** A folder for all tests of a file. Call it at the top of the file. */
export function sharedFolder(): string {
  return folderUntil(afterAll);
}

function folderUntil(atEnd: (remove: () => void) => void): string {
  const folder = mkdtempSync(join(tmpdir(), "test-"));
  atEnd(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}
