/** The means by which faults are injected into a local cluster. */
import type { Command } from "../../lib/child.ts";
import type { EnvironmentFaultRequest, FaultLabel } from "./messages.ts";

/** The proxies and preloads that a start with `--faults` adds to the nodes. */
export type FaultInjection = {
  /** @returns what was done, for people */
  applyFault(request: EnvironmentFaultRequest): Promise<string>;
  /** Undoes all of these faults. */
  clearFaults(): Promise<void>;
  marksOn(number: number): readonly FaultLabel[];
  /**
   * Starts a second process of a node, from a copy of its disk that was made before.
   *
   * @throws ChangeError if the node was never started, or there is no such copy
   */
  clone(number: number): Command;
};
