/** Three programs that were written for etcd share one cluster, each as an app of its own. */
import { describe, test } from "vitest";
import { useCluster } from "../../../support/cluster.ts";
import { hasVault } from "../../../support/vault.ts";
import { isInstalled as hasKubernetes } from "../controlPlane.ts";
import { startKubernetes } from "./kubernetes.ts";
import { hasPatroni, startPatroni } from "./patroni.ts";
import { expectHiddenFromRoot, injectFaults } from "./sidecars.ts";
import { startVaults } from "./vault.ts";

describe.runIf(hasKubernetes || hasPatroni || hasVault)("behind sidecars", () => {
  const cluster = useCluster({ production: true });

  test("Patroni, Vault and Kubernetes' API server keep their data through the store's faults and their own", {
    timeout: 900_000,
  }, async () => {
    const programs = [
      ...(hasPatroni ? [await startPatroni(cluster)] : []),
      ...(hasVault ? [await startVaults(cluster)] : []),
      ...(hasKubernetes ? [await startKubernetes(cluster)] : []),
    ];
    await injectFaults(cluster, async () => {
      await Promise.all(programs.map(({ expectProgress }) => expectProgress()));
    });
    await Promise.all(programs.map(({ finish }) => finish()));
    await expectHiddenFromRoot(cluster, programs.length);
  });
});
