/** The interface through which faults are injected into a local cluster. */
import type { Command } from "../../lib/child.ts";
import type { EnvironmentFaultRequest, FaultLabel } from "./messages.ts";

/** The proxies and preloads that a start with `--faults` adds to the nodes. */
export type FaultInjection = {
  /** @returns a description of what was done */
  applyFault(request: EnvironmentFaultRequest): Promise<string>;
  /** Undoes all of these faults. */
  clearFaults(): Promise<void>;
  listLabels(number: number): readonly FaultLabel[];
  /**
   * Returns the command that starts a clone of a node, on a copy of its disk that was made earlier.
   *
   * @throws ChangeError if the node was never started, or there is no such copy
   */
  clone(number: number): Command;
};
