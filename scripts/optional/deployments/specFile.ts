/** Reads the file of `--file`: a deployment's settings as JSON, or a Compose project as YAML or JSON. */

import { statSync } from "node:fs";
import { z } from "zod";
import { UsageError } from "../../lib/command.ts";
import { readArgumentFile, readStandardInput } from "../../lib/givenFile.ts";
import { readJson } from "../../lib/readJson.ts";
import { resolveComposeFile } from "./compose/resolve.ts";

const group = z.looseObject({}).optional();
const anySpec = z.looseObject({
  name: z.string().optional(),
  image: z.string().optional(),
  resources: group,
  policy: group,
});

export type SpecFile = {
  readonly content: z.output<typeof anySpec>;
  /** A project in JSON is taken as Compose's own output, and does not need Compose on this machine. */
  readonly isJson: boolean;
  /** The path of a Compose file in YAML; undefined for JSON, and for a pipe. */
  readonly composePath: string | undefined;
  readonly warnings: readonly string[];
};

/**
 * @param file `-` for the standard input
 * @throws UsageError
 */
export async function readSpecFile(file: string): Promise<SpecFile> {
  if (file === "-" && process.stdin.isTTY)
    throw new UsageError("--file -: expected JSON or YAML through a pipe");
  const text = file === "-" ? await readStandardInput() : readArgumentFile(file, "--file");
  const isJson = file.endsWith(".json") || /^\s*([{[]|$)/.test(text);
  // A pipe can be read only once, so Compose gets its text instead of its path.
  const composePath = !isJson && file !== "-" && statSync(file).isFile() ? file : undefined;
  const { json, warnings } = isJson
    ? { json: text, warnings: [] }
    : resolveComposeFile(composePath ?? "-", text);
  const parsed = readJson(json, anySpec);
  if (!parsed.ok) throw new UsageError(`--file ${file}: ${parsed.problem}`);
  return { content: parsed.value, isJson, composePath, warnings };
}
