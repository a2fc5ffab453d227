/** Kubernetes' API server behind a sidecar, with its default prefix. */
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { useCluster } from "../../../support/cluster.ts";
import {
  callApi,
  isInstalled,
  kill,
  list,
  prepareControlPlane,
  readLog,
  startApiServer,
  stopControlPlane,
} from "../controlPlane.ts";
import { expectHiddenFromRoot, injectFaults, patience, startWriter } from "./sidecars.ts";

const secretsPath = "/api/v1/namespaces/default/secrets";

async function listSecrets(query = ""): Promise<readonly number[]> {
  const { items } = await list(`${secretsPath}${query}`);
  return items.map((item) => Number(atob((item as { data: { number: string } }).data.number)));
}

describe.runIf(isInstalled)("Kubernetes' API server", () => {
  const cluster = useCluster({ production: true });
  afterAll(stopControlPlane);

  test("the API server keeps its Secrets through the store's faults, and compacts without an error", {
    timeout: 900_000,
  }, async () => {
    const sidecar = await cluster.startSidecar({ number: 1, app: "kubernetes", roles: [] });
    prepareControlPlane(cluster);
    // The default is five minutes.
    await startApiServer([sidecar.url], "--etcd-compaction-interval=5s", "--vmodule=compact=4");
    const writer = startWriter(async (number) => {
      const secret = {
        metadata: { name: `secret-${number}` },
        stringData: { number: `${number}` },
      };
      return (await callApi(secretsPath, secret)).status === 201;
    });
    onTestFinished(async () => void (await writer.stop()));
    await injectFaults(cluster, writer.expectProgress);
    const allAcknowledged = expect.arrayContaining([...(await writer.stop())]);

    // Only the cache answers for this version, and a watch has filled it.
    await expect.poll(() => listSecrets("?resourceVersion=0"), patience).toEqual(allAcknowledged);
    expect(readLog("kube-apiserver")).toContain("compacted rev");
    await kill("kube-apiserver");
    await startApiServer([sidecar.url]);
    expect(await listSecrets()).toEqual(allAcknowledged);
    await expectHiddenFromRoot(cluster);
  });
});
