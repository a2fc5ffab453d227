/** An app behind a sidecar pays, locks and counts, before and after a recovery. */
import { spawn, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { EffectsReport } from "../../node/src/runtime/hosting/effectsReport.ts";
import { createRequester } from "../node/startup/wiring/request.ts";
import type { Counter } from "../support/clients.ts";
import { useCluster } from "../support/cluster.ts";
import { runCliJson } from "../support/commandLine.ts";
import { takeBackup } from "../support/recovery.ts";

const services = ["spender", "tracer"].map((name) => resolve(`test/support/services/${name}.ts`));
const cluster = useCluster({
  production: true,
  nodeEnvironment: { SERVICES: services.join(), CHECKPOINT_MS: "500" },
});
const hasEtcdctl = spawnSync("etcdctl", ["version"]).status === 0;
const patience = { timeout: 120_000, interval: 500 };
const to = `0x${"77".repeat(20)}`;
const ether = 10n ** 18n;

const rpc = (method: string, ...params: unknown[]) =>
  createRpcEndpoint(cluster.rpcUrl, 0, patience.timeout).call(method, params);
const readReceived = async () => BigInt(String(await rpc("eth_getBalance", to, "latest")));
const readDaemons = () =>
  cluster.nodes.map(({ dataDir }) => readFileSync(join(dataDir, "daemon.trace"), "utf8"));

function runEffects(...args: readonly string[]): Promise<EffectsReport> {
  const access = ["--data-dir", cluster.layout.dataDir, "--user", "root"];
  return runCliJson(["effects", ...args, ...access], {
    ETCDCTL_PASSWORD: cluster.rootPassword ?? "",
  });
}

async function connectApp() {
  const { url } = await cluster.startSidecar({ number: 1, app: "shop", roles: ["root"] });
  const request = createRequester(url);
  return {
    /** Repeats a call until the cluster serves it. */
    call<Body>(route: string, body?: object): Promise<Body> {
      const headers = {
        "content-type": "application/json",
        "idempotency-key": crypto.randomUUID(),
      };
      return vi.waitFor(async () => {
        const response = await request(route, body, { headers });
        expect(response.status, response.text).toBe(200);
        return response.body as Body;
      }, patience);
    },
    /** Resolves once etcdctl holds the key, which it then keeps alive. */
    async hold(...args: readonly string[]) {
      const child = spawn("etcdctl", ["--endpoints", url, "-w", "json", ...args]);
      onTestFinished(() => void child.kill("SIGKILL"));
      let output = "";
      child.stdout.on("data", (data) => {
        output += data;
      });
      const { kvs } = await vi.waitFor(() => JSON.parse(output), patience);
      const lease = BigInt(`0x${atob(kvs[0].key).split("/").at(-1)}`);
      return { child, lease: String(lease), revision: Number(kvs[0].create_revision) };
    },
  };
}

test.skipIf(!hasEtcdctl)(
  "nothing is paid twice, and no fencing token goes back",
  { timeout: 600_000 },
  async () => {
    const { call, hold } = await connectApp();
    const pay = (wei: bigint) => call<string>("POST /spend", { to, value: String(wei) });
    const readEffects = () => call<EffectsReport>("GET /@cluster/effects");
    const wallet = (await readEffects()).wallets.find(({ service }) => service === "spender");
    const fund = (wei: bigint) => rpc("anvil_setBalance", wallet?.address, `0x${wei.toString(16)}`);
    const holders = [
      await hold("lock", "--ttl", "60", "door"),
      await hold("elect", "chair", "ada"),
    ];
    const [paid, unpaid] = [await pay(1n), await pay(2n * ether)];
    const file = await takeBackup(cluster);
    await fund(ether);
    await expect.poll(readReceived, patience).toBe(1n);
    const before = await call<Counter>("POST /increment");
    const trace = join(cluster.layout.dataDir, "effect.trace");
    await call("POST /trace", { file: trace });
    const readTraces = () => [...new Set([...readDaemons(), readFileSync(trace, "utf8")])];
    await expect.poll(readTraces, patience).toEqual(["running"]);

    await cluster.recovery.declare({ file });
    await expect.poll(readTraces, patience).toEqual(["stopped"]);
    await cluster.recovery.replaceMembers();
    await fund(5n * ether);
    await cluster.recovery.restore({ file });
    await expect.poll(readDaemons, patience).toEqual(["running", "running", "running"]);

    for (const { lease: ID } of holders) {
      const { result } = await call<{ result: object }>("POST /v3/lease/keepalive", { ID });
      expect(result).toEqual({ header: expect.anything(), ID });
    }
    const later = await pay(10n);
    const held = [paid, unpaid, later].map((id) => ({ id, isHeld: true }));
    await expect.poll(readEffects, patience).toMatchObject({ effects: held });
    for (const id of [unpaid, later]) await runEffects("--release", id);
    await expect.poll(readEffects, patience).toMatchObject({ effects: held.slice(0, 1) });
    expect(await readReceived()).toBe(2n * ether + 11n);

    const { index, term, value } = await call<Counter>("POST /increment");
    expect([index > 1e12, term > before.term, value]).toEqual([true, true, before.value]);
    const page = { entries: [{ index, term, result: value }] };
    await expect.poll(() => call(`GET /log?from=${index}&limit=1`), patience).toMatchObject(page);
    const { entry } = await call<{ entry: string }>(`GET /receipts/${index}`);
    expect(entry).toContain(Buffer.from("dstack-cluster/counter").toString("hex"));

    const successors = [await hold("lock", "door"), await hold("elect", "chair", "bob")];
    for (const { revision } of successors) expect(revision).toBeGreaterThan(1e12);
    await expect
      .poll(() => holders.map(({ child }) => child.exitCode), patience)
      .not.toContain(null);
  },
);
