/** Runs the programs that a release needs: git, docker, npm, tar. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { withProgress } from "../lib/progress.ts";

type RunOptions = {
  readonly cwd?: string;
  readonly env?: NodeJS.ProcessEnv;
  readonly input?: string | undefined;
};

const execute = promisify(execFile);
const outputBytesMax = 64 * 1024 * 1024;
const stderrLinesMax = 20;

/**
 * @returns the program's output, unchanged
 * @throws Error naming the program, with the end of its error output
 */
export async function run(
  program: string,
  args: readonly string[],
  { input, ...options }: RunOptions = {},
): Promise<string> {
  const settings = { ...options, maxBuffer: outputBytesMax };
  try {
    const running = execute(program, args, settings);
    // If the program ends early, its own error says more than the broken pipe.
    running.child.stdin?.on("error", () => undefined).end(input);
    return (await withProgress(`Running ${program} ${args[0]}`, running)).stdout;
  } catch (error) {
    const { code, stderr = "" } = error as NodeJS.ErrnoException & { stderr?: string };
    if (code === "ENOENT") throw new Error(`${program} is not installed`, { cause: error });
    const stderrTail = stderr.trimEnd().split("\n").slice(-stderrLinesMax).join("\n");
    throw new Error(`${program} ${args[0]} failed: ${stderrTail}`, { cause: error });
  }
}
