/**
 * Runs `dstack-cluster` in the test's process, where its code is loaded and compiled only once. This suits commands that
 * end by themselves. A test of signals, or of what a process leaves behind, needs commandLine.ts.
 */
import { vi } from "vitest";
import { findBundle } from "../../scripts/lib/bundles.ts";
import type { CommandResult } from "./commandLine.ts";

type Environment = Readonly<Record<string, string | undefined>>;

const { run }: typeof import("../../scripts/program.ts") = await import(
  findBundle("scripts/program.ts") ?? "../../scripts/program.ts"
);
let previous: Promise<unknown> = Promise.resolve();

/** Like `tryCli`. Commands share the process's output and environment, so each waits for the one before. */
export function tryInProcess(
  args: readonly string[],
  environment: Environment = {},
): Promise<CommandResult> {
  const result = previous.then(() => runCaptured(args, environment));
  previous = result.catch(() => undefined);
  return result;
}

/** Like `runCli`. @throws Error with what it printed, if it fails */
export async function runInProcess(
  args: readonly string[],
  environment: Environment = {},
): Promise<CommandResult> {
  const result = await tryInProcess(args, environment);
  if (result.code === 0) return result;
  throw new Error(
    `${args.join(" ")} exited with ${result.code}:\n${result.stdout}${result.stderr}`,
  );
}

async function runCaptured(args: readonly string[], environment: Environment) {
  const output = { stdout: "", stderr: "" };
  const spies = (["stdout", "stderr"] as const).map((stream) =>
    vi.spyOn(process[stream], "write").mockImplementation((text, ...rest) => {
      output[stream] += text;
      const done = rest.at(-1);
      if (typeof done === "function") queueMicrotask(done);
      return true;
    }),
  );
  const former = Object.keys(environment).map((name) => [name, process.env[name]]);
  setVariables(environment);
  try {
    return { code: await run(args), ...output };
  } finally {
    setVariables(Object.fromEntries(former));
    for (const spy of spies) spy.mockRestore();
  }
}

function setVariables(environment: Environment): void {
  for (const [name, value] of Object.entries(environment)) {
    if (value === undefined) delete process.env[name];
    else process.env[name] = value;
  }
}
