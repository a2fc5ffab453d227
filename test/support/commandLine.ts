/** Runs `dstack-cluster` in a process of its own. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { findBundle } from "../../scripts/lib/bundles.ts";

/** The first argument for Node.js. */
export const program = findBundle("scripts/main.ts") ?? "scripts/main.ts";

type Environment = Readonly<Record<string, string>>;
export type Ended = { readonly code: number; readonly stdout: string; readonly stderr: string };

/** @throws Error with what it printed, if it fails */
export function succeed(args: readonly string[], environment: Environment = {}) {
  const env = { ...process.env, ...environment };
  return promisify(execFile)(process.execPath, [program, ...args], { env });
}

/** Resolves whatever its exit code is. */
export function attempt(args: readonly string[], environment: Environment = {}): Promise<Ended> {
  return succeed(args, environment).then(
    ({ stdout, stderr }) => ({ code: 0, stdout, stderr }),
    ({ code, stdout, stderr }: Ended) => ({ code, stdout, stderr }),
  );
}

/** Its answer with `--json`. @throws Error if it fails */
export async function answerOf<Answer>(args: readonly string[], environment: Environment = {}) {
  return JSON.parse((await succeed([...args, "--json"], environment)).stdout) as Answer;
}
