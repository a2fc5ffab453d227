/** Lets the replica elect leaders without the chain, once the cluster version shows that every member can. */

import type { ElectionsEnabled } from "../../consensus/input.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { readClusterVersion, unrecordedLeadersVersion } from "../../stateMachine/clusterVersion.ts";
import type { Replicated } from "./replicated.ts";

export type ElectionRulesOptions = {
  readonly replica: () => Replica;
  readonly replicated: () => Pick<Replicated, "read">;
  readonly input: (input: ElectionsEnabled) => void;
};

/** @returns an object whose `sweep` must be called several times a second */
export function createElectionRules({ replica, replicated, input }: ElectionRulesOptions): {
  sweep(): void;
} {
  return {
    sweep() {
      if (replica().elections.isEnabled) return;
      const version = replicated().read(readClusterVersion);
      if (version >= unrecordedLeadersVersion) input({ kind: "elections-enabled" });
    },
  };
}
