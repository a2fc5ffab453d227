/** Asks for a secret on the terminal, whatever the standard streams are connected to. */
import { openSync, writeSync } from "node:fs";
import { createInterface } from "node:readline";
import { ReadStream } from "node:tty";
import { withProgress } from "./progress.ts";

/**
 * The answer is not echoed.
 *
 * @returns null if the process has no terminal
 * @throws Error after Ctrl-C or Ctrl-D
 */
export async function askSecret(question: string): Promise<string | null> {
  const descriptor = openTerminal();
  if (descriptor === null) return null;
  const input = new ReadStream(descriptor);
  const lines = createInterface({ input, terminal: true, historySize: 0 });
  writeSync(descriptor, question);
  const answer = await withProgress(
    null,
    new Promise<string | null>((resolve) => {
      lines.once("line", resolve).once("close", () => resolve(null));
    }),
  );
  lines.close();
  writeSync(descriptor, "\n");
  input.destroy();
  if (answer === null) throw new Error("cancelled at the question for a password");
  return answer;
}

function openTerminal(): number | null {
  try {
    return openSync("/dev/tty", "r+");
  } catch {
    return null;
  }
}
