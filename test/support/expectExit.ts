/** Checks how a command has ended, and shows all its output if that is not as expected. */
import { expect } from "vitest";

type Ended = { readonly code: number | null; readonly stdout: string; readonly stderr: string };

/** @returns the result, if it has this exit code and has printed these texts */
export function expectExit<Result extends Ended>(
  result: Result,
  code: number | null,
  ...texts: readonly string[]
): Result {
  const output = result.stdout + result.stderr;
  expect(result.code, output).toBe(code);
  for (const text of texts) expect(output).toContain(text);
  return result;
}
