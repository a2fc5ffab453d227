import { Hono } from "hono";
import { expect, test } from "vitest";
import { createLoadMeter } from "../../../../../../scripts/optional/earlierSystems/adapter/fog/load.ts";
import { createNetworkViews } from "../../../../../../scripts/optional/earlierSystems/adapter/fog/networkViews.ts";
import { createTokenViews } from "../../../../../../scripts/optional/earlierSystems/adapter/fog/tokenViews.ts";
import { addViews } from "../../../../../../scripts/optional/earlierSystems/adapter/fog/views.ts";

const fail = () => Promise.reject(new Error("no member responded"));

/** An adapter whose member has these responses, by path, and fails all other requests. */
function serve(responses: Readonly<Record<string, object>>) {
  const market = {
    call: async (route: string) => (responses[route.replace("GET ", "")] ?? fail()) as never,
    raw: fail,
  };
  const app = new Hono();
  addViews(app, { ...createNetworkViews(market), ...createTokenViews(market) });
  app.get("/api/*", ({ req }) => {
    const body = responses[req.path];
    return Response.json(body ?? { code: "refused" }, { status: body ? 200 : 403 });
  });
  return async (path: string) => (await app.request(path)).json();
}

test("a field that both forms have is ours at its own path, and Fog Compute's under /fog", async () => {
  const ours = { balance: `${25n * 10n ** 17n}`, staked: "0", cooling: "0", claimable: "0" };
  const get = serve({ "/api/tokenomics/balance": ours });
  const added = { total: 2.5, rewards: 0 };
  expect(await get("/api/tokenomics/balance")).toEqual({ ...ours, ...added });
  expect(await get("/fog/api/tokenomics/balance")).toMatchObject({ balance: 2.5, ...added });
});

test("a list stays a list at its own path, and a refusal is passed on unchanged", async () => {
  const circuit = { relay: { member: "a" }, gateway: { member: "b" }, relayed: 4, failed: 1 };
  const get = serve({ "/api/privacy/circuits": [circuit] });
  expect(await get("/api/privacy/circuits")).toEqual([circuit]);
  expect(await get("/fog/api/privacy/circuits")).toMatchObject({
    circuits: [{ hops: ["a", "b"], requests: 4, health: 0.75 }],
  });
  expect(await get("/fog/api/p2p/stats")).toEqual({ code: "refused" });
});

test("the dashboard has null for each figure that no member reports", async () => {
  const privacy = { members: 3, healthy: 2, relays: 2, relayed: 7 };
  const get = serve({ "/api/dashboard/stats": { services: { privacy, devices: null } } });
  expect(await get("/api/dashboard/stats")).toMatchObject({
    betanet: { mixnodes: 2, packetsProcessed: 7, status: "degraded", activeConnections: null },
    bitchat: { activePeers: null, messagesDelivered: null, meshHealth: null },
    benchmarks: { avgLatency: null, throughput: null, cpuUsage: null },
  });
});

test("an unreachable member counts as inactive, and is not listed as a mixnode", async () => {
  const relay = { isHealthy: true, relays: true, relayed: 2, uptimeMs: 5_000 };
  const get = serve({
    "/api/betanet/status": [
      { member: "a", ...relay },
      { member: "b", ...relay },
      { member: "c", isHealthy: false },
    ],
    "/peers": [
      { wallet: "b", roundTripMs: 3 },
      { wallet: "c", roundTripMs: null },
    ],
  });
  expect(await get("/fog/api/betanet/status")).toMatchObject({
    status: "degraded",
    nodes: { total: 3, active: 2, inactive: 1 },
    network: { latency: 3, packetsProcessed: 4 },
    mixnodes: [
      { id: "a", latency: 0, uptime: 5 },
      { id: "b", latency: 3 },
    ],
  });
});

test("rates cover the time since the previous sample, and start over at another member", async () => {
  let metrics = "";
  const measure = createLoadMeter({ call: fail, raw: async () => Buffer.from(metrics) });
  function sample(started: number, uptime: number, cpuSeconds: number, bytesPerPeer: number) {
    metrics = [
      "# HELP process_start_time_seconds 1",
      `process_start_time_seconds ${started}`,
      `dstack_cluster_uptime_seconds ${uptime}`,
      `process_cpu_seconds_total ${cpuSeconds}`,
      `etcd_network_peer_sent_bytes_total{To="a"} ${bytesPerPeer}`,
      `etcd_network_peer_received_bytes_total{From="b"} ${bytesPerPeer}`,
      "dstack_cluster_store_memory_bytes 1",
      "dstack_cluster_store_memory_quota_bytes 4",
    ].join("\n");
    return measure();
  }
  expect(await sample(1, 10, 1, 5e6)).toEqual({
    cpuUsage: 10,
    throughput: 1,
    memoryUsage: 25,
    latency: null,
    networkUtilization: null,
  });
  expect(await sample(1, 12, 2, 9e6)).toMatchObject({ cpuUsage: 50, throughput: 4 });
  expect(await sample(1, 12.5, 2, 9e6)).toMatchObject({ cpuUsage: 40, throughput: 3.2 });
  expect(await sample(2, 4, 1, 1e6)).toMatchObject({ cpuUsage: 25, throughput: 0.5 });
});
