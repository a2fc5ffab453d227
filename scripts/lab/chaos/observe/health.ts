/** Checks whether the cluster is healthy: every node serves, a write is acknowledged, and the contract names the leader. */

import { describeError } from "../../../lib/failure.ts";
import { pollUntil } from "../../../lib/wait.ts";
import type { Blocks } from "../../../local/chain/blocks.ts";
import { isHealthy, whyNotServing } from "../../../local/node.ts";
import type { NodeUnderTest } from "../../clusterUnderTest.ts";
import type { Recorder } from "../history.ts";
import type { Watch } from "./watch.ts";

export type HealthCheck = {
  /** Whether the cluster becomes healthy within that time. */
  becomesHealthy(withinMs: number): Promise<boolean>;
  /** Why it is unhealthy, as the nodes report it. */
  describeProblem(): Promise<string>;
};

export function createHealthCheck(
  nodes: readonly NodeUnderTest[],
  recorder: Recorder,
): HealthCheck {
  return {
    async becomesHealthy(withinMs) {
      const { writes } = recorder.counts();
      let lagging: NodeUnderTest | null = null;
      return pollUntil(async () => {
        if (recorder.counts().writes <= writes) return false;
        // With TLS each check costs a handshake, so poll only the first node that is not healthy yet.
        if (lagging !== null && !(await isHealthy(lagging.url))) return false;
        const serving = await Promise.all(nodes.map(({ url }) => isHealthy(url)));
        lagging = nodes[serving.indexOf(false)] ?? null;
        return lagging === null;
      }, withinMs);
    },
    async describeProblem() {
      const reasonPerNode = await Promise.all(
        nodes.map(async ({ name, url }) =>
          (await isHealthy(url)) ? null : `${name}: ${await whyNotServing(url)}`,
        ),
      );
      const reasons = reasonPerNode.filter((reason) => reason !== null);
      return reasons.length > 0
        ? reasons.join("; ")
        : "all nodes are serving, but no write was acknowledged";
    },
  };
}

/** A leader may serve before the contract names it. Once the faults are healed, the contract must catch up. */
export function createRecordedLeaderCheck(
  nodes: readonly NodeUnderTest[],
  watch: Pick<Watch, "leader">,
  chain: Pick<Blocks, "leaderUrl">,
): HealthCheck {
  let problem: string | null = null;
  async function findProblem(): Promise<string | null> {
    const recordedUrl = await chain.leaderUrl();
    const leader = nodes[watch.leader() ?? -1];
    if (leader?.url === recordedUrl) return null;
    const recorded = nodes.find(({ url }) => url === recordedUrl);
    return `the contract names ${recorded?.name ?? "no node"} as the leader, but ${leader?.name ?? "no node"} leads`;
  }
  return {
    becomesHealthy: (withinMs) =>
      pollUntil(async () => {
        problem = await findProblem().catch(
          (error: unknown) => `the contract could not be read: ${describeError(error)}`,
        );
        return problem === null;
      }, withinMs),
    describeProblem: async () => problem ?? "the contract names the leader",
  };
}
