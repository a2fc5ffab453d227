/** Kubernetes' API server behind a sidecar, with its default prefix. */
import { expect, onTestFinished } from "vitest";
import type { Cluster } from "../../../../scripts/local/clusterType.ts";
import {
  callApi,
  kill,
  list,
  prepareControlPlane,
  readLog,
  startApiServer,
  stopControlPlane,
} from "../controlPlane.ts";
import { type Program, patience, startWriter } from "./sidecars.ts";

const secretsPath = "/api/v1/namespaces/default/secrets";

async function listSecrets(query = ""): Promise<readonly number[]> {
  const { items } = await list(`${secretsPath}${query}`);
  return items.map((item) => Number(atob((item as { data: { number: string } }).data.number)));
}

export async function startKubernetes(cluster: Cluster): Promise<Program> {
  const sidecar = await cluster.startSidecar({ number: 1, app: "kubernetes", roles: [] });
  prepareControlPlane(cluster);
  onTestFinished(stopControlPlane);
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

  /** The API server has all Secrets, also after a restart, and has compacted without an error. */
  async function finish(): Promise<void> {
    const allAcknowledged = expect.arrayContaining([...(await writer.stop())]);

    // Only the cache answers for this version, and a watch has filled it.
    await expect.poll(() => listSecrets("?resourceVersion=0"), patience).toEqual(allAcknowledged);
    expect(readLog("kube-apiserver")).toContain("compacted rev");
    await kill("kube-apiserver");
    await startApiServer([sidecar.url]);
    expect(await listSecrets()).toEqual(allAcknowledged);
  }
  return { expectProgress: writer.expectProgress, finish };
}
