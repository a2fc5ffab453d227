/** Writes the app-compose.json of a cluster, and prints its compose hash. */
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { readBytes } from "../../node/src/lib/textFile.ts";
import { exitCodes, type Result, UsageError } from "../lib/command.ts";
import { printError } from "../lib/terminal.ts";
import { findValueProblems } from "./appCompose.ts";
import { parseAppComposeOptions } from "./appComposeCli.ts";
import { computeComposeHash } from "./composeHash.ts";
import { readFurtherServices } from "./furtherServices.ts";
import { renderReleaseAppCompose } from "./machine.ts";
import { describeRefusal, findSecrets } from "./publicSecrets.ts";
import { readReleases, requireRelease } from "./records.ts";
import { findStartProblems } from "./startProblems.ts";

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseAppComposeOptions(args);
  const { output, values } = options;
  const problems = findValueProblems(values);
  if (problems.length > 0) throw new UsageError(problems.join("; "));
  const extraServices = options.with === undefined ? undefined : readFurtherServices(options.with);
  const secrets = findSecrets(values, extraServices);
  if (secrets.length > 0) throw new UsageError(secrets.map(describeRefusal).join("\nerror: "));
  const file = new TextEncoder().encode(
    await renderReleaseAppCompose(options, values, extraServices),
  );
  const release = requireRelease(await readReleases(options.record), options.release);
  const startProblems = findStartProblems(new TextDecoder().decode(file), release);
  if (startProblems.length > 0) throw new UsageError(startProblems.join("\nerror: "));
  const previousHash = readComposeHash(output);
  await writeFile(output, file);
  const composeHash = computeComposeHash(file);
  const replacementNote =
    previousHash === null || previousHash === composeHash ? "" : `, replacing ${previousHash}`;
  printError(`wrote ${output}${replacementNote}; its compose hash:`);
  return {
    exitCode: exitCodes.success,
    document: { file: output, composeHash },
    text: composeHash,
  };
}

/** @returns `null` if there is no such file */
function readComposeHash(file: string): string | null {
  return existsSync(file) ? computeComposeHash(readBytes(file)) : null;
}
