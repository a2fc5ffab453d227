/** Reads a file that is named on the command line, or the standard input. */
import { decodeText, readStreamBytes, readText } from "../../node/src/lib/textFile.ts";
import { UsageError } from "./command.ts";
import { describeError } from "./failure.ts";
import { withProgress } from "./progress.ts";

/**
 * @param option the option's name, with which an error message begins
 * @throws UsageError with the file's name
 */
export function readArgumentFile(file: string, option?: string): string {
  try {
    return readText(file);
  } catch (error) {
    const problem =
      option === undefined ? describeError(error) : `${option} ${describeError(error)}`;
    throw new UsageError(problem, { cause: error });
  }
}

/** @throws UsageError */
export async function readStandardInput(): Promise<string> {
  try {
    return decodeText(await withProgress(null, readStreamBytes(process.stdin)));
  } catch (error) {
    throw new UsageError(`standard input: ${describeError(error)}`, { cause: error });
  }
}
