/** Lets the replica elect leaders without the chain, and suspend members, once the cluster version shows that every member can. */

import type { ElectionsEnabled, SuspensionsEnabled } from "../../consensus/input.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import {
  readClusterVersion,
  suspensionsVersion,
  unrecordedLeadersVersion,
} from "../../stateMachine/clusterVersion.ts";
import type { Replicated } from "./replicated.ts";

export type ElectionRulesOptions = {
  readonly replica: () => Replica;
  readonly replicated: () => Pick<Replicated, "read">;
  readonly input: (input: ElectionsEnabled | SuspensionsEnabled) => void;
  readonly suspendAfterMs?: number;
};

/**
 * A shorter time would let more outages end by themselves. But a suspended member that was only cut off no longer
 * counts when it returns, so this outlasts most faults of a network.
 */
const defaultSuspendAfterMs = 45_000;

/** @returns an object whose `sweep` must be called several times a second */
export function createElectionRules({
  replica,
  replicated,
  input,
  suspendAfterMs = defaultSuspendAfterMs,
}: ElectionRulesOptions): {
  sweep(): void;
} {
  return {
    sweep() {
      if (replica().suspendAfterMs !== null) return;
      const version = replicated().read(readClusterVersion);
      if (version >= unrecordedLeadersVersion && !replica().elections.isEnabled)
        input({ kind: "elections-enabled" });
      if (version >= suspensionsVersion)
        input({ kind: "suspensions-enabled", afterMs: suspendAfterMs });
    },
  };
}
