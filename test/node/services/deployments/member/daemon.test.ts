import { expect, test } from "vitest";
import { deployments } from "../../../../../node/src/services/deployments/index.ts";
import type { WorkloadHost } from "../../../../../node/src/services/deployments/member/containers.ts";
import { createImageResolver } from "../../../../../node/src/services/deployments/member/daemon.ts";
import { deploymentSpec } from "../../../../../node/src/services/deployments/spec.ts";
import { inMemory } from "../../../../../node/src/testing/inMemory.ts";

const digest = `sha256:${"4f".repeat(32)}`;
const workloadHost = {
  engine: { json: async () => ({ Descriptor: { digest } }) },
} as unknown as WorkloadHost;

const createDeployments = (generation: number) => {
  const spec = deploymentSpec.parse({ image: "web:1" });
  const times = { createdMs: 0, changedMs: 0, wasHealthy: false };
  return new Map([["web", { name: "web", spec, image: null, generation, by: null, ...times }]]);
};

test("a tag is resolved immediately for a deployment that was removed and recreated", async () => {
  const { at, cluster } = inMemory([deployments]);
  const images = createImageResolver(at(deployments, cluster.members[0] ?? "", async () => null));
  for (const generation of [1, 2]) {
    const current = createDeployments(generation);
    images.update(workloadHost, current);
    await expect
      .poll(() => images.unreported({ deployments: current, waiting: new Map() }))
      .toEqual({ web: { generation, image: `web@${digest}`, reason: null } });
  }
});
