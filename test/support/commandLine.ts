/** Runs `dstack-cluster` in a process of its own. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";

/** The first argument for Node.js. */
export const program = "scripts/main.ts";

type Environment = Readonly<Record<string, string>>;
export type CommandResult = {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
};

/** @throws Error with what it printed, if it fails */
export function runCli(args: readonly string[], environment: Environment = {}) {
  const env = { ...process.env, ...environment };
  return promisify(execFile)(process.execPath, [program, ...args], { env });
}

/** Resolves whatever its exit code is. */
export function tryCli(
  args: readonly string[],
  environment: Environment = {},
): Promise<CommandResult> {
  return runCli(args, environment).then(
    ({ stdout, stderr }) => ({ code: 0, stdout, stderr }),
    ({ code, stdout, stderr }: CommandResult) => ({ code, stdout, stderr }),
  );
}

/**
 * Runs the command with `--json` and parses its output.
 * @throws Error if it fails
 */
export async function runCliJson<Output>(args: readonly string[], environment: Environment = {}) {
  return JSON.parse((await runCli([...args, "--json"], environment)).stdout) as Output;
}

export function withoutWarnings(result: CommandResult): CommandResult {
  return { ...result, stderr: result.stderr.replaceAll(/^warning: .*\n/gm, "") };
}
