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

/** The minimum timeout in heartbeats, as a leader cannot be heard more often than it sends. */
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
      const decided = replicated.read(readSuspectAfterMs);
      const suspectAfterMs =
        decided === null ? setup.suspectAfterMs : Math.max(timeoutMsMin, decided);
      if (suspectAfterMs === replica().setup.suspectAfterMs) return;
      input({ kind: "timeout-changed", suspectAfterMs });
    },
  };
}
