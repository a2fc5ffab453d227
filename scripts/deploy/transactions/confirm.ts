/** Asks the user before money is spent. */
import { createInterface } from "node:readline";
import { UsageError } from "../../lib/command.ts";
import { withProgress } from "../../lib/progress.ts";
import { humanStream } from "../../lib/terminal.ts";

/**
 * @param option the command-line option that skips the question
 * @throws UsageError if there is no terminal to ask on
 */
export async function confirm(
  question: string,
  option = "--yes, to send without asking",
): Promise<boolean> {
  if (!process.stdin.isTTY) {
    throw new UsageError(`cannot ask without a terminal: expected ${option}`);
  }
  const terminal = createInterface({ input: process.stdin, output: humanStream() });
  const answer = await withProgress(
    null,
    new Promise<string>((resolve) => {
      // Ctrl-C and Ctrl-D close it without an answer.
      terminal.once("close", () => resolve(""));
      terminal.question(`${question} [y/N] `, resolve);
    }),
  );
  terminal.close();
  return /^y(es)?$/i.test(answer.trim());
}
