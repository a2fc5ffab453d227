/** Runs an app's program in the foreground. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:os";
import { isatty } from "node:tty";
import { UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { onNpxEnd } from "../../lib/stopRequested.ts";
import { humanStream } from "../../lib/terminal.ts";

const signals = ["SIGINT", "SIGQUIT", "SIGTERM", "SIGHUP", "SIGUSR2"] as const;
/** A terminal sends these to the program too. A second Ctrl-C would interrupt the program's clean-up. */
const keyboardSignals: readonly string[] = ["SIGINT", "SIGQUIT"];

/**
 * @param variables in addition to this process's environment
 * @returns the program's exit code; as in a shell, 128 plus the number of a signal that ended it
 * @throws UsageError if the program cannot be run
 */
export async function runProgram(
  [program = "", ...args]: readonly string[],
  variables: Readonly<Record<string, string>>,
): Promise<number> {
  const env = { ...process.env, ...variables };
  const child = spawn(program, args, { env, stdio: ["inherit", humanStream(), "inherit"] });
  const isInTerminal = [0, 1, 2].some(isatty);
  for (const signal of signals) {
    const isForwarded = !(isInTerminal && keyboardSignals.includes(signal));
    process.on(signal, () => isForwarded && child.kill(signal));
  }
  // A second SIGTERM would interrupt the program's clean-up.
  onNpxEnd((signal) => child.killed || child.kill(signal));
  const [code, signal] = await once(child, "exit").catch((cause: NodeJS.ErrnoException) => {
    const reason = cause.code === "ENOENT" ? "it was not found" : describeError(cause);
    throw new UsageError(`cannot run ${program}: ${reason}`, { cause });
  });
  return code ?? 128 + constants.signals[signal as NodeJS.Signals];
}
