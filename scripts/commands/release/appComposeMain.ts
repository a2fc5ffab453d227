/** Writes the app-compose.json of a cluster, and prints its compose hash. */
import { readFile, writeFile } from "node:fs/promises";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { complain } from "../../lib/terminal.ts";
import { problemsIn, secretsIn } from "../../operations/release/appCompose.ts";
import { composeHashOf } from "../../operations/release/composeHash.ts";
import { readFurtherServices } from "../../operations/release/furtherServices.ts";
import { appComposeOfRelease } from "../../operations/release/machine.ts";
import { parseAppComposeOptions } from "./appComposeCli.ts";

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseAppComposeOptions(args);
  const { output, values } = options;
  const problems = problemsIn(values);
  if (problems.length > 0) throw new UsageError(problems.join("; "));
  const further = options.with === undefined ? undefined : readFurtherServices(options.with);
  const file = new TextEncoder().encode(await appComposeOfRelease(options, values, further));
  const before = await hashAt(output);
  await writeFile(output, file);
  for (const secret of secretsIn(values)) complain(`warning: ${secret}`);
  const composeHash = composeHashOf(file);
  const replaced = before === null || before === composeHash ? "" : `, in place of ${before}`;
  complain(`${output} is written${replaced}; its compose hash:`);
  return { exitCode: exitCodes.done, document: { file: output, composeHash }, text: composeHash };
}

/** @returns `null` if there is no such file */
async function hashAt(file: string): Promise<string | null> {
  return readFile(file).then(composeHashOf, (error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return null;
    throw error;
  });
}
