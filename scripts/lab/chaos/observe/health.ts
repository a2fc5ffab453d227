/** Checks whether the cluster is healthy: every node serves, and a write is acknowledged. */

import { pollUntil } from "../../../lib/wait.ts";
import { isHealthy, whyNotServing } from "../../../local/node.ts";
import type { NodeUnderTest } from "../../clusterUnderTest.ts";
import type { Recorder } from "../history.ts";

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
      return pollUntil(async () => {
        if (recorder.counts().writes <= writes) return false;
        const serving = await Promise.all(nodes.map(({ url }) => isHealthy(url)));
        return serving.every((isServing) => isServing);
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
