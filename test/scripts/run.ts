/**
 * Runs `dstack-cluster` as a user does, and captures its output. It runs in the test's own process, because starting a
 * new one takes longer than most calls.
 */
import { Readable } from "node:stream";
import { vi } from "vitest";
import { run } from "../../scripts/program.ts";

export type CommandResult = {
  readonly code: number;
  readonly output: string;
  readonly complaint: string;
};

/** @param input the content of standard input */
export async function runCommand(
  args: readonly string[],
  input: string | Buffer = "",
): Promise<CommandResult> {
  const printed = { stdout: "", stderr: "" };
  const streams = (["stdout", "stderr"] as const).map((name) =>
    vi.spyOn(process[name], "write").mockImplementation((text) => {
      printed[name] += text;
      return true;
    }),
  );
  const stdin = vi.spyOn(process, "stdin", "get");
  stdin.mockReturnValue(Readable.from([input]) as typeof process.stdin);
  try {
    const code = await run(args);
    return { code, output: printed.stdout, complaint: printed.stderr };
  } finally {
    for (const spy of [...streams, stdin]) spy.mockRestore();
  }
}
