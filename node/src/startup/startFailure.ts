/** How a node ends if it cannot start. */
import { ClusterError, concealDefect, describe } from "../errors.ts";
import { exitInvariant, exitReplaced } from "../runtime/perform.ts";
import type { NodeContext } from "./nodeContext.ts";

export const exitBadConfiguration = 2;

/**
 * The exit code and the reason for an error during start-up. It distinguishes a wrong configuration from other faults.
 */
export function describeStartFailure(error: unknown): {
  readonly exitCode: number;
  readonly why: string;
} {
  return error instanceof ClusterError
    ? { exitCode: exitBadConfiguration, why: error.message }
    : { exitCode: 1, why: describe(concealDefect(error)) };
}

export function haltStart({ onHalt, signal }: NodeContext, error: unknown): void {
  const { exitCode, why } = describeStartFailure(error);
  if (!signal.aborted) onHalt(exitCode, why);
}

/** Anyone may read the result. So it repeats only faults of the configuration and of what that names. */
export function toPublicReason(exitCode: number, why: string): string {
  if (exitCode === exitBadConfiguration) return why.replaceAll(/\s*\n\s*/g, " ");
  if (exitCode === exitReplaced)
    return "a newer process of this member has replaced it, or an RPC endpoint gave it false data";
  return exitCode === exitInvariant
    ? "it stopped to protect its data, and its log has the details"
    : "it had an unexpected error, and its log has the details";
}
