import { expect, onTestFinished, test, vi } from "vitest";
import { createLayout } from "../../../scripts/clusterAccess/layout.ts";
import type { ClusterRecord } from "../../../scripts/clusterAccess/record.ts";
import { planCluster } from "../../../scripts/local/plan.ts";
import { temporaryFolder } from "../../support/folders.ts";

function plan(existing: ClusterRecord | null, variable = ""): ClusterRecord {
  vi.stubEnv("CHAIN_GRACE_MS", variable);
  onTestFinished(() => void vi.unstubAllEnvs());
  const deployment = { chainId: 1, contract: "0x", appId: "" };
  const planned = planCluster({}, existing, createLayout(temporaryFolder()));
  return { ...planned, deployment, socketDir: "" };
}

test("a new local cluster gets three days without the chain, and keeps them", () => {
  expect(plan(plan(null)).chainGraceMs).toBe(259_200_000);
});

test("a local cluster of an earlier release keeps the node's default until CHAIN_GRACE_MS is set", () => {
  const { chainGraceMs: _, ...released } = plan(null);
  expect(plan(released)).not.toHaveProperty("chainGraceMs");
  expect(plan(plan(released, "7200000")).chainGraceMs).toBe(7_200_000);
  expect(() => plan(released, "3d")).toThrow(/CHAIN_GRACE_MS is 3d; expected .* 3600000 to/);
});

test.each([
  [{ production: true }, {}, true],
  [{ production: true }, { production: false }, false],
  [{ production: true }, { production: false, tls: true }, true],
  [{ tls: true }, { production: false }, true],
])("after a start with %j, one with %j has TLS: %s", (first, second, hasTls) => {
  const layout = createLayout(temporaryFolder());
  const existing = { ...planCluster(first, null, layout), socketDir: "" };
  expect(planCluster(second, existing, layout).tls).toBe(hasTls);
});
