/** Runs the examples of the documents as they are written. */
import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { onTestFinished } from "vitest";

/**
 * Runs the first TypeScript example of a guide against a test's own cluster.
 *
 * @param guide the text of a page or a section
 * @param basePort the first port of that cluster; the guides use 8081
 * @returns what the example printed
 */
export async function runExample(
  guide: string,
  basePort: number,
  change = (text: string) => text,
): Promise<string> {
  const [, example = ""] = /```ts\n(.*?)```/s.exec(guide) ?? [];
  // The project's own name can only be imported from within the project.
  const folder = await mkdtemp(".guide-");
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  const file = join(folder, "example.ts");
  const portHere = (port: string) => String(basePort + Number(port) - 8_081);
  await writeFile(file, change(example.replace(/(?<=127\.0\.0\.1:)8\d{3}/g, portHere)));
  const { stdout } = await promisify(execFile)(process.execPath, [file]);
  return stdout;
}
