/** Sets how long a replica tolerates its leader's silence, as the cluster has decided. */

import type { TimeoutChanged } from "../../consensus/input.ts";
import type { Replica, Setup } from "../../consensus/state/replica.ts";
import { readSuspectAfterMs } from "../../stateMachine/suspicionTimeout.ts";
import type { Replicated } from "./replicated.ts";

export type SuspicionTimeoutOptions = {
  /** The node's own settings, used while the cluster has not decided. */
  readonly setup: Pick<Setup, "heartbeatMs" | "suspectAfterMs">;
  readonly replica: () => Replica;
  readonly replicated: Pick<Replicated, "read">;
  readonly input: (input: TimeoutChanged) => void;
};

/**
 * The minimum timeout in heartbeat intervals, because a follower cannot hear from a leader more often than the leader
 * sends.
 */
const heartbeatsMin = 3;

/** @returns an object whose `sweep` must be called several times a second */
export function createSuspicionTimeout({
  setup,
  replica,
  replicated,
  input,
}: SuspicionTimeoutOptions): {
  sweep(): void;
} {
  const timeoutMsMin = heartbeatsMin * setup.heartbeatMs;
  return {
    sweep() {
      const clusterTimeoutMs = replicated.read(readSuspectAfterMs);
      const suspectAfterMs =
        clusterTimeoutMs === null ? setup.suspectAfterMs : Math.max(timeoutMsMin, clusterTimeoutMs);
      if (suspectAfterMs === replica().setup.suspectAfterMs) return;
      input({ kind: "timeout-changed", suspectAfterMs });
    },
  };
}
