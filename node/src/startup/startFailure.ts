/** How a node ends if it cannot start. */
import { ClusterError, describe } from "../errors.ts";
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
    : { exitCode: 1, why: describe(error) };
}

export function haltStart({ onHalt, signal }: NodeContext, error: unknown): void {
  const { exitCode, why } = describeStartFailure(error);
  if (!signal.aborted) onHalt(exitCode, why);
}
