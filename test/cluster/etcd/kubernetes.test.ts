/**
 * Kubernetes' API server, controller manager and scheduler, with their state in this cluster. It is skipped unless they
 * and kubeadm are on the PATH. The conda-forge package `kubernetes-server` has all four.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { call } from "../../../scripts/lab/bench/gateway.ts";
import { leaderPosition, useCluster } from "../../support/cluster.ts";
import { runCli } from "../../support/commandLine.ts";
import { temporaryFolder } from "../../support/folders.ts";
import {
  callApi,
  create,
  isInstalled,
  kill,
  list,
  patience,
  prepareControlPlane,
  start,
  startApiServer,
  stopControlPlane,
} from "./controlPlane.ts";
import { startReplacement } from "./replacement.ts";

const podCount = 100;
const configMapCount = 2_500;

const scheduled = async (labels = "") =>
  (await list(`/api/v1/pods?fieldSelector=spec.nodeName=machine&labelSelector=${labels}`)).items
    .length;
const deploy = (name: string, replicas: number) =>
  create("/apis/apps/v1/namespaces/default/deployments", describeDeployment(name, replicas));

/** Other checks fail, because there is no container runtime. kubeadm then ends before it pulls or changes anything. */
async function runPreflight(endpoints: readonly string[]): Promise<string> {
  const apiVersion = "kubeadm.k8s.io/v1beta4";
  const file = join(temporaryFolder(), "kubeadm.yaml");
  const criSocket = `unix://${file}.sock`;
  const documents = [
    {
      apiVersion,
      kind: "InitConfiguration",
      localAPIEndpoint: { advertiseAddress: "192.0.2.1" },
      nodeRegistration: { name: "localhost", criSocket, imagePullPolicy: "Never" },
    },
    {
      apiVersion,
      kind: "ClusterConfiguration",
      // Without a version, kubeadm would look up the newest one on the internet.
      kubernetesVersion: spawnSync("kubeadm", ["version", "-o", "short"]).stdout.toString().trim(),
      etcd: { external: { endpoints } },
    },
  ];
  writeFileSync(file, documents.map((document) => JSON.stringify(document)).join("\n---\n"));
  const kubeadm = spawn("kubeadm", ["init", "phase", "preflight", "--config", file]);
  return (await Promise.all([text(kubeadm.stdout), text(kubeadm.stderr)])).join("");
}

describe.runIf(isInstalled)("a Kubernetes control plane", { timeout: 900_000 }, () => {
  const cluster = useCluster();
  const urls = () => cluster.nodes.map(({ url }) => url);

  afterAll(stopControlPlane);

  test("kubeadm accepts the cluster as an external etcd, although it refuses an earlier version", async () => {
    const outdated = createServer((_request, response) => response.end('{"etcdserver": "3.5.13"}'));
    onTestFinished(() => void outdated.close());
    await once(outdated.listen(0, "127.0.0.1"), "listening");
    const { port } = outdated.address() as AddressInfo;
    expect(await runPreflight([`http://127.0.0.1:${port}`])).toContain("ExternalEtcdVersion");
    const output = await runPreflight(urls());
    expect(output).toContain("Running pre-flight checks");
    expect(output).not.toContain("ExternalEtcdVersion");
  });

  test("Kubernetes schedules pods while the store's leader is killed", async () => {
    prepareControlPlane(cluster);
    await startApiServer(urls());
    const common = ["--kubeconfig=kubeconfig", "--secure-port=0", "--leader-elect=false"];
    start(
      "kube-controller-manager",
      ...common,
      "--controllers=deployment,replicaset,garbagecollector",
    );
    start("kube-scheduler", ...common);
    await create("/api/v1/nodes", machine);
    await deploy("web", podCount);
    await expect.poll(() => scheduled(), patience).toBeGreaterThan(0);

    const leader = await leaderPosition(cluster);
    await cluster.kill(leader, "SIGKILL");
    const sinceMs = Date.now();
    await expect.poll(() => scheduled(), patience).toBe(podCount);
    console.info(`all pods were scheduled ${Date.now() - sinceMs} ms after the kill`);
    await cluster.restart(leader);
    await cluster.waitUntilServing(patience.timeout);
  });

  test("the Kubernetes API server fills its watch cache with 25 MB of one kind of object", async () => {
    const data = { content: "x".repeat(10_000) };
    const path = "/api/v1/namespaces/default/configmaps";
    let created = 0;
    const createSome = async () => {
      while (created < configMapCount) {
        created += 1;
        await create(path, { metadata: { name: `map-${created}` }, data });
      }
    };
    await Promise.all(Array.from({ length: 8 }, createSome));
    await kill("kube-apiserver");
    await startApiServer(urls());
    // Only the cache answers for this version. It has read all objects in one range request.
    const cached = async () => (await list(`${path}?resourceVersion=0`)).items.length;
    await expect.poll(cached, patience).toBe(configMapCount);
    // A consistent list from the cache needs the progress of watches.
    expect((await callApi(path)).status).toBe(200);
    const { body: metrics } = await callApi("/metrics");
    expect(metrics).toMatch(/consistent_read_total\{fallback="false".*resource="configmaps"/);
  });

  test("Kubernetes goes on without a restart after its store is restored into a new cluster", async () => {
    const replacement = await startReplacement();
    const { items: pods } = await list("/api/v1/pods");
    const file = join(temporaryFolder(), "backup");
    await runCli(["backup", file, "--url", urls()[0] ?? ""]);
    await deploy("later", 2);
    await expect.poll(() => scheduled(), patience).toBe(podCount + 2);
    const { resourceVersion } = (await list("/api/v1/pods")).metadata;

    await cluster.stop();
    await runCli(["restore", file, "--data-dir", replacement.dataDir]);
    await replacement.takeOver(urls());
    // The cache forgets the later pods. The others keep their UIDs and resource versions. A controller that has not yet
    // listed all kinds again may replace the later pods, and the garbage collector then deletes the replacements.
    const cachedPods = async () => (await list("/api/v1/pods?resourceVersion=0")).items;
    await expect.poll(cachedPods, patience).toEqual(pods);
    // This response makes informers list again.
    const watched = await callApi(`/api/v1/pods?watch=1&resourceVersion=${resourceVersion}`);
    expect(watched.body).toContain('"code":410');
    await deploy("restored", 3);
    await expect.poll(() => scheduled("app=restored"), patience).toBe(3);
    await expect.poll(() => scheduled(), patience).toBe(podCount + 3);

    const [key, range_end] = ["/", "0"].map((end) => btoa(`/registry/events/default${end}`));
    const oldest = { key, range_end, limit: 1, sort_target: "CREATE", sort_order: "ASCEND" };
    const { kvs } = (await call(replacement.url, "kv/range", oldest)) as {
      kvs: { lease: string }[];
    };
    const lease = await call(replacement.url, "lease/timetolive", { ID: kvs[0]?.lease });
    expect(lease).toMatchObject({ grantedTTL: "3660" });
  });
});

/** No kubelet runs there: pods are scheduled, and stay pending. */
const machine = {
  metadata: { name: "machine" },
  status: { capacity: { cpu: "64", memory: "256Gi", pods: "1000" } },
};

function describeDeployment(name: string, replicas: number) {
  const labels = { app: name };
  // With a grace period, a deleted pod would wait for a kubelet.
  const podSpec = { containers: [{ name: "web", image: "web" }], terminationGracePeriodSeconds: 0 };
  return {
    metadata: { name },
    spec: {
      replicas,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: podSpec },
    },
  };
}
