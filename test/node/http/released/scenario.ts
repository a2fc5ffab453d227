/**
 * Requests to the JSON routes. `record.ts` sends them to a cluster of a release, and the test sends them to today's
 * code, which starts from the same rows. If you change them, record the releases again.
 */
import { signCall, signerAddress } from "../../../../node/src/services/signed.ts";
import type { Domain } from "../../../../node/src/services/typedCall.ts";
import { addToShape, type Shape } from "./shape.ts";

/** What `record.ts` has set up in the cluster before the scenario begins. */
export type Setup = Domain & {
  readonly nowMs: number;
  readonly members: readonly string[];
  /** An account that has staked and voted. */
  readonly staker: string;
  readonly proposal: string;
  /** The id of the image of the deployment `web`. */
  readonly image: string;
  readonly cid: string;
};

type Fetch = (path: string, init: RequestInit) => Response | Promise<Response>;
type Request = {
  /** The values of the path's parameters, in their order. */
  readonly params?: readonly unknown[];
  readonly query?: string;
  readonly body?: object;
  /** The key that signs the body. */
  readonly by?: string;
  /** It only prepares later requests, so its response is not recorded. */
  readonly isSetup?: true;
};
type Result = { readonly [name in "id" | "fence" | "block" | "transaction"]?: unknown } & {
  readonly 0?: Result;
};
type Send = (route: string, request?: Request) => Promise<Result>;

export type Observed = {
  /** The status of each request, in order. */
  readonly statuses: number[];
  readonly shape: Shape;
};

/** @param routes the routes of the release; requests to others are left out */
export async function runScenario(
  fetch: Fetch,
  setup: Setup,
  routes: readonly string[],
): Promise<Readonly<Record<string, Observed>>> {
  const observed: Record<string, Observed> = {};
  let nonce = 0;
  const send: Send = async (route, { params = [], query, body, by, isSetup } = {}) => {
    if (!routes.includes(route)) return {};
    const values = params.values();
    const filled = route.replace(/\{\w+\}/g, () => String(values.next().value));
    const [method = "", path = ""] = filled.split(" ");
    nonce += 1;
    const sent = by ? signCall(by, setup, { route: filled, body: body ?? {}, nonce }) : body;
    const response = await fetch(query ? `${path}?${query}` : path, {
      method,
      ...(sent && { headers: { "content-type": "application/json" }, body: JSON.stringify(sent) }),
    });
    const text = await response.text();
    const result = text === "" ? undefined : JSON.parse(text);
    if (isSetup) return result ?? {};
    observed[route] ??= { statuses: [], shape: {} };
    observed[route].statuses.push(response.status);
    if (result !== undefined) addToShape(observed[route].shape, result);
    return result ?? {};
  };
  for (const part of [useNode, useFlags, useEvents, useGovernance, useDeployments, useMarket]) {
    await part(send, setup);
  }
  await useOtherServices(send, setup);
  // Last, so that these have the most to show.
  for (const route of routes.filter((one) => /^GET [^{]*$/.test(one) && !(one in observed))) {
    if (!(route in uncompared)) await send(route);
  }
  return observed;
}

/** The routes whose real responses are not compared, each with the reason. Their schemas still are. */
export const uncompared: Readonly<Record<string, string>> = {
  "GET /metrics": "not JSON",
  "GET /docs": "not JSON",
  "GET /redoc": "not JSON",
  "GET /docs/{file}": "not JSON",
  "GET /console/{file}": "not JSON",
  "GET /ipfs/{cid}": "not JSON",
  "GET /api/v1/privacy/keys/{member}": "not JSON",
  "POST /api/v1/privacy/relay/{member}": "not JSON",
  "GET /openapi.json": "compared as schemas",
  "GET /api/v1/privacy/keys": "needs a guest agent",
  "GET /api/v1/deployments/{name}/evidence": "needs a guest agent",
  "GET /containers": "needs a container engine",
  "GET /api/v1/deployments/{name}/logs": "needs a container engine",
  "GET /api/v1/deployments/{name}/output": "needs a container engine",
  "GET /api/v1/deployments/{name}/usage": "needs a container engine",
  "DELETE /api/v1/deployments/{name}/volumes/{id}": "needs a container engine",
  "GET /api/v1/deployments/{name}/image": "needs a container engine",
  "POST /api/v1/jobs/{id}/description": "needs a chain",
  "GET /@cluster/tokens/{id}": "needs a chain",
  "GET /@cluster/holders": "needs a chain",
  "POST /@cluster/admission/secret": "needs a workload's certificate",
  "POST /@cluster/admission/connections": "needs a workload's certificate",
  "POST /@cluster/logs": "needs root's password",
  "POST /@cluster/backup/check": "needs a backup",
  "POST /@cluster/backup": "not JSON",
  "PUT /@cluster/backup/last": "needs a backup",
  "POST /@cluster/restore": "needs a backup",
  "POST /@cluster/restore/inspect": "needs a backup",
  "POST /@cluster/restore/records": "needs a backup",
  "POST /@cluster/restore/files": "needs a backup",
  "POST /@cluster/restore/finish": "needs a backup",
  "POST /@cluster/restore/staged": "needs a backup",
  "POST /@cluster/restore/batches": "needs a backup",
  "POST /@cluster/restore/switch": "needs a backup",
  "POST /@cluster/backup/last-signed": "not JSON",
  "POST /@cluster/reclaim": "needs a leader that has raised the cluster version",
  "PUT /@cluster/private/limit": "needs a leader that has raised the cluster version",
  "PUT /@cluster/shares": "needs a leader that has raised the cluster version",
  "POST /@cluster/shares/drop": "needs a leader that has raised the cluster version",
  "POST /@cluster/effects/give-up": "needs an effect that waits for a transaction",
  "POST /@cluster/effects/release": "needs a recovery",
  "POST /api/v1/jobs/{id}/env": "needs variables that are sealed to the cluster's key",
  "POST /api/v1/deployments/env/compare": "needs variables that are sealed to the cluster's key",
  "POST /api/v1/benchmark/start": "starts a load",
  "POST /api/benchmarks/start": "starts a load",
};

async function useNode(send: Send, { staker }: Setup): Promise<void> {
  await send("GET /receipts/{index}", { params: [2] });
  await send("GET /proof", { query: "key=dstack-cluster/flags/flags/missing" });
  await send("GET /attestation", { query: `nonce=${"ab".repeat(32)}` });
  await send("GET /health");
  await send("GET /health", { query: "verbose" });
  await send("POST /login", { body: { address: staker } });
  await send("POST /admission", { body: {} });
  await send("POST /increment");
  await send("POST /increment", { body: { by: 2 } });
}

async function useFlags(send: Send): Promise<void> {
  await send("PUT /flags/{name}", { params: ["dark"], body: { on: true, percent: 10 } });
  await send("PUT /flags/{name}", { params: ["old"], body: { on: false } });
  await send("GET /flags/{name}", { params: ["dark"] });
  await send("DELETE /flags/{name}", { params: ["old"] });
  await send("GET /flags/{name}", { params: ["old"] });
}

async function useEvents(send: Send, { contract }: Setup): Promise<void> {
  const found = await send("GET /api/v1/events", { query: "source=jobbook&name=JobCreated" });
  const { block, transaction } = found[0] ?? {};
  await send("GET /api/v1/events/blocks/{block}", { params: [block] });
  await send("GET /api/v1/events/transactions/{transaction}", { params: [transaction] });
  await send("GET /api/v1/events/summary/stats");
  const body = { address: contract, events: ["event Paid(address indexed by)"], startBlock: 0 };
  await send("GET /api/v1/events/sources");
  await send("PUT /api/v1/events/sources/{name}", { params: ["shop"], body });
  await send("GET /api/v1/events/sources/{name}", { params: ["shop"] });
  await send("DELETE /api/v1/events/sources/{name}", { params: ["shop"] });
}

async function useGovernance(send: Send, { staker, proposal, contract }: Setup): Promise<void> {
  await send("GET /api/v1/governance/accounts/{address}", { params: [staker] });
  await send("GET /api/v1/governance/proposals/{id}", { params: [proposal] });
  await send("GET /api/tokenomics/balance", { query: `address=${staker}` });
  await send("GET /api/tokenomics/rewards", { query: `address=${staker}` });
  const calls = [{ to: contract, data: "0x79ba5097" }];
  for (const prefix of ["POST /api/v1/governance", "POST /api/tokenomics"]) {
    await send(`${prefix}/stake`, { body: { amount: "1" } });
    await send(`${prefix}/unstake`, { body: { amount: "1" } });
    await send(`${prefix}/proposals`, { body: { proposer: staker, description: "x", calls } });
  }
  await send("POST /api/v1/governance/vote", { body: { proposal, side: "for" } });
  await send("POST /api/tokenomics/vote", { body: { proposalId: proposal, support: "for" } });
  await send("POST /api/v1/governance/queue", { body: { proposal } });
  await send("POST /api/v1/governance/execute", { body: { proposal } });
  await send("POST /api/v1/governance/withdraw", { body: {} });
  await send("POST /api/v1/governance/claim", { body: { account: staker } });
}

async function useDeployments(send: Send, { image }: Setup): Promise<void> {
  const route = "/api/v1/deployments/{name}";
  await send("GET /api/v1/deployments");
  await send("GET /api/v1/machines");
  await send("GET /summary");
  await send("GET /api/dashboard/stats");
  for (const path of ["", "/events", "/versions"]) {
    await send(`GET ${route}${path}`, { params: ["web"] });
  }
  const body = { image, replicas: 0, command: ["sleep", "1"], env: { A: "b" } };
  await send(`POST ${route}/plan`, { params: ["web"], body: { ...body, replicas: 2 } });
  await send("POST /api/v1/deployments", { body: { ...body, name: "one" } });
  await send("POST /deploy", { body: { ...body, name: "two" } });
  await send(`PUT ${route}`, { params: ["web"], body });
  await send(`PATCH ${route}`, { params: ["one"], body: { replicas: 0 } });
  await send(`POST ${route}/rollback`, { params: ["web"] });
  await send(`POST ${route}/versions/{number}/rollback`, { params: ["web", 1] });
  await send(`DELETE ${route}`, { params: ["one"] });
  await send("POST /undeploy", { body: { name: "two" } });
}

const [creator, worker, device] = ["c1", "a1", "d1"].map((byte) => `0x${byte.repeat(32)}`) as [
  string,
  string,
  string,
];
const capabilities = {
  cpu: 64,
  memoryMb: 65_536,
  gpuModel: "A100",
  vramMb: 40_960,
  docker: true,
  wasm: true,
};

async function useMarket(send: Send, setup: Setup): Promise<void> {
  const address = signerAddress(worker);
  await send("POST /api/v1/workers/register", { by: worker, body: { capabilities, contact: "a" } });
  await send("POST /api/v1/workers/{address}/verify", { params: [address] });
  await send("POST /api/v1/workers/heartbeat", { by: worker });
  await useJobs(send, setup);
  for (const path of ["v1/workers", "nodes", "reputation"]) {
    await send(`GET /api/${path}/{address}`, { params: [address] });
  }
  await send("GET /api/v1/workers/{address}/jobs", { params: [address] });
  await send("GET /api/v1/workers/{address}/reputation-history", { params: [address] });
  await send("GET /api/reputation/{address}/jobs", { params: [address] });
  await send("GET /api/nodes", { query: "activeOnly=false" });
  await send("POST /api/nodes/query", { body: { minVram: 1_024, activeOnly: false } });
  await send("POST /api/jobs/query", { body: { renter: signerAddress(creator), offset: 0 } });

  const asDevice = { by: device, params: [signerAddress(device)] };
  for (const path of ["/api/v1/devices", "/api/idle-compute/devices"]) {
    const body = { capabilities: { ...capabilities, gpuModel: null, vramMb: 0 } };
    await send("POST /api/idle-compute/devices", { by: device, body });
    await send(`POST ${path}/{address}/heartbeat`, { ...asDevice, body: { free: false } });
    await send(`GET ${path}/{address}`, { params: asDevice.params });
    await send(`GET ${path}`);
    await send(`DELETE ${path}/{address}`, asDevice);
  }
}

async function useJobs(send: Send, { nowMs, cid }: Setup): Promise<void> {
  const job = { kind: "wasm", module: cid, inputs: [cid], requirements: { cpu: 1, memoryMb: 64 } };
  const body = { ...job, deadline: Math.floor(nowMs / 1_000) + 86_400 };
  const create = async (route = "POST /api/v1/jobs", more = {}) =>
    (await send(route, { by: creator, body: { ...body, ...more } })).id;
  const act = (id: unknown, action: string, by: string, fields = {}) =>
    send(`POST /api/v1/jobs/{id}/${action}`, { params: [id], by, body: fields });
  async function claim() {
    const id = await create();
    const { fence } = await act(id, "claim", worker);
    return { id, fence };
  }

  // The claim of an assigned job gives the worker a latency. In a real cluster, the scheduler may assign any job first.
  const offer = await send("POST /api/v1/jobs", { by: creator, body, isSetup: true });
  const prepare = (action: string, by: string, fields = {}) =>
    send(`POST /api/v1/jobs/{id}/${action}`, {
      params: [offer.id],
      by,
      body: fields,
      isSetup: true,
    });
  await prepare("assign", creator, { worker: signerAddress(worker) });
  await prepare("release", worker, { fence: (await prepare("claim", worker)).fence });
  await prepare("cancel", creator);

  const { id, fence } = await claim();
  await act(id, "heartbeat", worker, { fence, state: "running", progress: 50 });
  await act(id, "log", worker, { fence, offset: 0, text: "half" });
  await send("GET /api/v1/jobs/{id}/log", { params: [id] });
  await act(id, "complete", worker, { fence, result: [cid], exitCode: 0, output: "done" });
  await act(id, "confirm", creator, { quality: 90 });
  for (const path of [
    "v1/jobs/{id}",
    "v1/jobs/{id}/events",
    "v1/jobs/{id}/output",
    "jobs/{id}",
    "scheduler/jobs/{id}",
  ]) {
    await send(`GET /api/${path}`, { params: [id] });
  }
  // The funded job.
  await send("GET /api/v1/jobs/{id}", { params: ["c1"] });
  await send("POST /api/v1/jobs/{id}/expire", { params: ["c1"] });

  const assigned = await create();
  await act(assigned, "assign", creator, { worker: signerAddress(worker) });
  await act(assigned, "cancel", creator);

  const disputed = await claim();
  await act(disputed.id, "complete", worker, { fence: disputed.fence, result: [], exitCode: 0 });
  await act(disputed.id, "dispute", creator, { reason: "wrong" });
  const verdict = { outcome: "refunded", reason: "wrong" };
  await send("POST /api/v1/jobs/{id}/arbitrate", { params: [disputed.id], body: verdict });
  const released = await claim();
  await act(released.id, "release", worker, { fence: released.fence });
  await act(released.id, "cancel", creator);
  const failed = await claim();
  await act(failed.id, "fail", worker, { fence: failed.fence, error: "out of memory" });
  await send("DELETE /api/scheduler/jobs/{id}", { params: [failed.id], by: creator });

  // No worker can run this job, so the scheduler leaves it alone.
  const waiting = await create("POST /api/scheduler/jobs", {
    requirements: { cpu: 1_000, memoryMb: 64 },
  });
  const change = (route: string, fields: object) =>
    send(route, { params: [waiting], by: creator, body: fields });
  await change("PATCH /api/v1/jobs/{id}", { priority: 5 });
  await change("PATCH /api/scheduler/jobs/{id}", { priority: 6 });
  await send("GET /api/v1/jobs/available");
  await send("POST /api/v1/jobs/plan", { body: {} });
  await change("PUT /api/jobs/{id}/status", { status: "cancelled" });

  const schedule = { when: "0 0 29 2 *", job };
  await send("PUT /api/v1/schedules/{name}", { params: ["leap"], by: creator, body: schedule });
  await send("GET /api/v1/schedules/{name}", { params: ["leap"] });
  await send("GET /api/v1/schedules");
  await send("DELETE /api/v1/schedules/{name}", { params: ["leap"] });
  await send("PUT /api/v1/placement", { body: {} });
}

async function useOtherServices(send: Send, { members: [member], cid }: Setup): Promise<void> {
  await send("GET /api/v1/content");
  await send("POST /api/v1/content", { query: "days=1", body: { any: "bytes" } });
  await send("DELETE /api/v1/content/{cid}", { params: [cid] });
  await send("POST /api/v1/reputation/wallet");
  for (const route of ["POST /api/v1/privacy/relays", "POST /api/betanet/deploy"]) {
    await send(route, { body: { member, relays: true } });
  }
  await send("POST /api/v1/benchmark/stop");
  await send("POST /api/benchmarks/stop", { body: {} });
}
