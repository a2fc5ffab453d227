/** The real Prometheus scrapes a cluster in the production shape, as docs/operate/monitoring.md says. */
import { spawnSync } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { parse, stringify } from "yaml";
import { createLayout } from "../../scripts/clusterAccess/layout.ts";
import { post } from "../../scripts/clusterAccess/request.ts";
import { anyKey } from "../../scripts/clusterAccess/tls.ts";
import { createTransport } from "../../scripts/clusterAccess/transport.ts";
import {
  type FaultInjectionHandle,
  openFaultInjection,
} from "../../scripts/local/network/faultInjection.ts";
import { useCluster } from "../support/cluster.ts";
import { startConnect } from "../support/connect.ts";
import { temporaryFolder } from "../support/folders.ts";
import { patienceMs } from "../support/patience.ts";
import { freePort, startProcess } from "../support/processes.ts";

type Sample = { readonly metric: Record<string, string>; readonly value: [number, string] };

let faultInjection: FaultInjectionHandle | undefined;
afterAll(() => faultInjection?.close());
const cluster = useCluster(async (dataDir) => {
  faultInjection = await openFaultInjection(createLayout(dataDir), expect.unreachable);
  return { production: true, ...faultInjection };
});
const hasPrometheus = spawnSync("prometheus", ["--version"]).status === 0;
const patience = { timeout: 2 * patienceMs, interval: 500 };
const instance = (position: number) => new URL(cluster.nodes[position]?.url ?? "").host;
const connect = () =>
  startConnect(["--metrics", "--root", "dev", "--data-dir", cluster.layout.dataDir]);

/** @returns the status of root's write at node1 */
async function write(): Promise<number> {
  const url = cluster.nodes[0]?.url;
  const credentials = { name: "root", password: cluster.rootPassword };
  const { token } = JSON.parse(
    (await post(`${url}/v3/auth/authenticate`, credentials, patienceMs)).text,
  );
  const request = { method: "POST", headers: { authorization: token }, body: '{"key": "YQ=="}' };
  const response = await createTransport({ pin: anyKey }).fetch(`${url}/v3/kv/put`, request);
  return response.status;
}

/** Uses the manual's configuration and the project's rules, with shorter waits. */
async function startPrometheus(connectUrl: string) {
  const folder = temporaryFolder();
  const [, example = ""] =
    /<<'EOF'\n(.*?)\nEOF/s.exec(await readFile("docs/operate/monitoring.md", "utf8")) ?? [];
  const config = {
    ...parse(example.replace("http://127.0.0.1:9379", connectUrl).replaceAll("15s", "1s")),
    global: { scrape_interval: "2s", evaluation_interval: "1s" },
  };
  const rules = await readFile("compose/monitoring/rules.yaml", "utf8");
  await writeFile(
    join(folder, "rules.yaml"),
    rules.replaceAll(/(for:|offset) (30s|1m|2m)/g, "$1 4s"),
  );
  await writeFile(join(folder, "prometheus.yaml"), stringify(config));
  const address = `127.0.0.1:${await freePort()}`;
  const { stop } = await startProcess({
    command: "prometheus",
    args: [
      `--config.file=${join(folder, "prometheus.yaml")}`,
      `--storage.tsdb.path=${join(folder, "data")}`,
      `--web.listen-address=${address}`,
    ],
    ready: /Server is ready/,
  });
  onTestFinished(() => stop());
  /** @returns the instances in the query's result */
  return async (query: string): Promise<readonly string[]> => {
    const response = await fetch(
      `http://${address}/api/v1/query?${new URLSearchParams({ query })}`,
    );
    const { data } = (await response.json()) as { data: { result: readonly Sample[] } };
    return data.result.map(({ metric: { instance = "the cluster" } }) => instance).toSorted();
  };
}

test.skipIf(!hasPrometheus)(
  "Prometheus sees each member, and alerts while members are cut off or dead",
  async () => {
    const query = await startPrometheus((await connect()).url);
    const expectInstances = (expression: string, positions: readonly number[]) =>
      expect.poll(() => query(expression), patience).toEqual(positions.map(instance).toSorted());
    const firing = (name: string) => `ALERTS{alertname="${name}",alertstate="firing"}`;
    await expectInstances("up == 1", [0, 1, 2]);
    await expect.poll(() => query("etcd_server_is_leader == 1"), patience).toHaveLength(1);
    await expectInstances('ALERTS{alertname=~"PeerMissing|MemberLagging|NoTargets"}', []);

    await cluster.faults.execute({ kind: "partition", numbers: [3], oneWay: false });
    await expect.poll(write, patience).toBe(200);
    await expectInstances(firing("MemberLagging"), [2]);
    await expectInstances(firing("PeerMissing"), [0, 1, 2]);
    await cluster.faults.execute({ kind: "part-fault", act: "let-go" });
    await expectInstances('ALERTS{alertname=~"PeerMissing|MemberLagging"}', []);

    await cluster.kill(2, "SIGKILL");
    await expectInstances(firing("NodeDown"), [2]);
    await expectInstances(firing("PeerMissing"), [0, 1]);

    await cluster.kill(1, "SIGKILL");
    await expect.poll(() => query(firing("QuorumLost")), patience).toEqual(["the cluster"]);
    await expectInstances("dstack_cluster_healthy == 0", [0]);

    // Without a quorum, `connect` still starts, and verifies a member that has restarted.
    await cluster.kill(0, "SIGKILL");
    await expectInstances("up == 1", []);
    await cluster.restart(0);
    await expectInstances("up == 1", [0]);
    await expectInstances(firing("PeerMissing"), [0]);
    const queryAnother = await startPrometheus((await connect()).url);
    await expect.poll(() => queryAnother("up == 1"), patience).toEqual([instance(0)]);

    await Promise.all([1, 2].map((position) => cluster.restart(position)));
    await cluster.waitUntilServing(2 * patienceMs);
    await expectInstances("up == 1", [0, 1, 2]);
    await expectInstances('ALERTS{alertname=~"NodeDown|PeerMissing|MemberLagging"}', []);

    const joined = await cluster.join();
    // A restart makes `connect` read the contract now, and not within five minutes.
    await cluster.kill(2, "SIGKILL");
    await cluster.restart(2);
    await expectInstances("up == 1", [0, 1, 2, joined]);
    await cluster.leave(joined);
    await expectInstances("up", [0, 1, 2]);
  },
  900_000,
);
