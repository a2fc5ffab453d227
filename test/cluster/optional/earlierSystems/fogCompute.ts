/** Fog Compute: one API for a token, a scheduler, idle devices, relays and benchmarks. */
import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import { expect } from "vitest";
import { createClient } from "../../../../node/client/index.ts";
import type { counter } from "../../../../node/src/services/counter/index.ts";
import { developmentAccount } from "../../../../scripts/contracts/outbox.ts";
import {
  call,
  cluster,
  expectEventually,
  frontend,
  getUrl,
  having,
  read,
  readNodeLog,
  sendRequest,
  sendSigned,
  soon,
  there,
  third,
} from "./fixture.ts";
import { governThroughAdapter } from "./fogGovernance.ts";
import { buttons, pages, underPrefix } from "./fogPanel.ts";
import { late, once, type Row, row } from "./row.ts";
import {
  complete,
  creator,
  doneJob,
  ether,
  expectMirrored,
  listen,
  newJob,
  newKey,
  newWorker,
  outage,
  passSeconds,
  transact,
} from "./scenarios.ts";
import { getAdapterClient } from "./unchanged.ts";

const tokens = (count: number) => `${BigInt(count) * ether}`;
const account = `/api/tokenomics/balance?address=${developmentAccount}`;

/** Members hold nobody's key: they return the transactions, and the client's wallet sends them. */
async function act(what: string, body: object): Promise<void> {
  await transact(...(await call(`POST /api/tokenomics/${what}`, body)).toSign);
}

/** A figure is null while a busy member is slow to report it, so this polls as the page does. */
async function expectPage({ route, reads }: (typeof pages)[keyof typeof pages]): Promise<void> {
  const client = await getAdapterClient("creator");
  // The panel's server would cache a response with status 200, and the page would never change.
  await soon(() => client.ask(underPrefix(route))).toMatchObject({ status: 203, answer: reads });
  expect(await client.ask(route)).toMatchObject({ status: 200 });
}

const staked = once(async () => {
  await expectEventually("/api/tokenomics/stats", { supply: tokens(1_000_000) });
  await act("stake", { amount: tokens(201_000) });
  await act("unstake", { amount: tokens(1_000) });
  await expectEventually(account, { cooling: tokens(1_000) });
  await passSeconds(1);
});

const proposed = once(async () => {
  await staked();
  await act("proposals", {
    proposer: developmentAccount,
    description: "a gift",
    calls: [{ to: developmentAccount }],
  });
  await expectEventually("/api/tokenomics/proposals", [{ description: "a gift" }]);
  return (await read("/api/tokenomics/proposals"))[0].id as string;
});

export const fogCompute: readonly Row[] = [
  row(
    "F1",
    "the cluster keeps working while its database is down",
    late(async () => {
      const { id, job } = await outage();
      expect(job).toMatchObject({ id, status: "open" });
    }),
  ),
  row("F2", "/docs and /redoc describe the routes", async () => {
    for (const page of ["/docs", "/redoc"]) expect(await read(page)).toContain("<html");
    expect((await read("/openapi.json")).paths).toHaveProperty(["/api/scheduler/jobs", "post"]);
  }),
  row("F3", "the allowed frontend origin may write, and other origins may not", async () => {
    const from = (origin: string) => sendRequest("POST /increment", {}, { headers: { origin } });
    const { answer } = await from(frontend);
    expect(await from("http://localhost:3001")).toMatchObject({ status: 403 });
    expect(await read("/counter")).toMatchObject({ value: answer.value });
  }),
  row("F4", "/ws/metrics streams live updates", async () => {
    const messages = await listen("/ws/metrics");
    const { index } = await call("POST /increment");
    await soon(() => messages.at(-1)?.status.commitIndex ?? 0).toBeGreaterThanOrEqual(index);
  }),
  row("F5", "workers are mirrored to PostgreSQL", async () => {
    await expectMirrored("workers", (await doneJob()).address, { jobs_completed: "1" });
  }),
  row("F6", "the dashboard summarizes all services", async () => {
    await doneJob();
    const [jobs, workers] = [await read("/api/jobs"), await read("/api/scheduler/nodes")];
    const services = { jobs: { jobs: jobs.length }, workers: { workers: workers.length } };
    await expectEventually("/api/dashboard/stats", { status: { members: 3 }, services });
    await expectPage(pages.home);
  }),
  row("F7", "deploying a mixnode makes a member relay requests", async () => {
    const member = (await read("/status")).node.wallet;
    await call("POST /api/betanet/deploy", { member, relays: false });
    await expectEventually("/api/betanet/status", having({ member, relays: false }));
    const client = await getAdapterClient("creator");
    const { route, body, reads } = buttons.deploy;
    expect(await client.call(underPrefix(route), body)).toMatchObject({ ...reads, nodeId: member });
    await expectEventually(
      "/api/betanet/status",
      having({ member, relays: true, region: body.region }),
    );
    expect(await client.ask(route, body)).toMatchObject({ status: 409 });
    await expectPage(pages.betanet);
  }),
  row("F9", "an account's balance equals its balance on the chain", async () => {
    await staked();
    // The token's events are read apart from those of the stakes, and may come later.
    await expectEventually(account, { balance: tokens(799_000) });
  }),
  row("F10", "staking and unstaking change an account's stake", async () => {
    await staked();
    expect(await read(account)).toMatchObject({
      staked: tokens(200_000),
      votes: tokens(200_000),
    });
  }),
  row("F11", "a proposal is made and listed", async () => {
    const id = await proposed();
    expect(await read("/api/tokenomics/proposals")).toMatchObject([
      { id, proposer: developmentAccount },
    ]);
  }),
  row("F8", "the token's statistics count supply, stakers and proposals", async () => {
    await proposed();
    expect(await read("/api/tokenomics/stats")).toMatchObject({
      supply: tokens(1_000_000),
      circulating: tokens(799_000),
      staked: tokens(200_000),
      stakers: 1,
      proposals: 1,
    });
  }),
  row(
    "F12",
    "a vote is weighted by its stake, and an adapter stakes, proposes and votes",
    async () => {
      const id = await proposed();
      await passSeconds(2);
      await act("vote", { proposal_id: id, support: "for" });
      await expectEventually(`/api/v1/governance/proposals/${id}`, {
        voters: [{ side: "for", weight: tokens(200_000) }],
      });
    },
    governThroughAdapter,
  ),
  row("F13", "payments to the staking contract become stakers' rewards", async () => {
    await staked();
    const { address: to } = await read("/api/v1/events/sources/staking");
    const data = AbiFunction.encodeData(AbiFunction.from("function payIn()"));
    await transact({ to, data, value: Hex.fromNumber(ether) });
    const claimable = async () =>
      BigInt((await read(`/api/tokenomics/rewards?address=${developmentAccount}`)).claimable);
    await soon(() => passSeconds(1).then(claimable)).toBeGreaterThan(0n);
  }),
  row(
    "F14",
    "the scheduler's statistics include the queue, start time guarantees and utilisation",
    async () => {
      const worker = await newWorker({}, { takesOffers: true });
      await complete(worker, await newJob(worker, { tier: "batch" }));
      await doneJob();
      const stats = await read("/api/scheduler/stats");
      const waiting = await read("/api/scheduler/jobs?status=pending");
      expect(stats).toMatchObject({ queueLength: waiting.length, slaCompliance: { batch: 100 } });
      expect(stats.resourceUtilization.cpu).toBeGreaterThan(0);
      expect(stats.optimizationScore).toBeNull();
      const client = await getAdapterClient("creator");
      expect(await client.call("GET /api/scheduler/stats")).toMatchObject({
        totalJobs: stats.jobs,
        slaCompliance: { batch: 100, bronze: 100 },
      });
    },
  ),
  row(
    "F15",
    "jobs can be submitted, updated by setting their status, and cancelled",
    async () => {
      const post = () => newJob(newKey(), {}, "POST /api/scheduler/jobs");
      const [path, other] = [
        `/api/scheduler/jobs/${await post()}`,
        `/api/scheduler/jobs/${await post()}`,
      ];
      for (const [body, expected] of [
        [{ priority: 7 }, { priority: 7 }],
        [{ status: "paused" }, { status: "paused" }],
        [{ status: "pending" }, { status: "open" }],
        [{ status: "cancelled" }, { status: "cancelled" }],
      ] as const) {
        await sendSigned(creator.key, `PATCH ${path}`, body);
        expect(await read(path)).toMatchObject(expected);
      }
      await sendSigned(creator.key, `DELETE ${other}`);
      expect(await read(other)).toMatchObject({ status: "cancelled" });
    },
    async () => {
      const [client, jobs] = [await getAdapterClient("creator"), "/api/scheduler/jobs"];
      const request = { name: "sums", sla_tier: "platinum", cpu_required: 64, memory_required: 8 };
      const { jobId, ...posted } = await client.call(`POST ${jobs}`, request);
      expect(posted).toMatchObject({ success: true, status: "pending", sla: "platinum" });
      expect((await client.call(`GET ${jobs}?status=pending`)).jobs).toEqual(
        having({ id: jobId, name: "sums", sla: "platinum", cpu: 64, memory: 8 }),
      );
      await client.call(`PATCH ${jobs}/${jobId}`, { status: "paused" });
      const requirements = { cpu: 64, memoryMb: 8_192 };
      expect(await read(`${jobs}/${jobId}`)).toMatchObject({
        status: "paused",
        tier: "fast",
        requirements,
      });
      await client.call(`DELETE ${jobs}/${jobId}`);
      expect(await read(`${jobs}/${jobId}`)).toMatchObject({ status: "cancelled" });
    },
  ),
  row("F16", "compute nodes are listed with their load and trust", async () => {
    const worker = await newWorker();
    const id = await newJob(worker);
    const { fence } = await sendSigned(worker.key, `POST /api/v1/jobs/${id}/claim`);
    const node = { id: worker.address, cpu: 4, memory: 4, trust: 0.5 };
    expect(await read("/api/scheduler/nodes")).toEqual(having({ ...node, load: 0.25 }));
    await sendSigned(worker.key, `PUT /api/jobs/${id}/status`, { status: "open", fence });
    expect(await read("/api/scheduler/nodes")).toEqual(having({ ...node, load: 0 }));
  }),
  row("F17", "NSGA-II places jobs once an operator chooses it", async () => {
    await call("PUT /api/v1/placement", { jobs: "pareto" });
    const worker = await newWorker({}, { takesOffers: true });
    const id = await newJob(worker);
    await expectEventually(
      `/api/v1/jobs/${id}/events`,
      having({ event: "offered", reason: expect.stringMatching(/^pareto: /) }),
    );
    await call("PUT /api/v1/placement", { jobs: null });
  }),
  row("F18", "a device registers, reports that it is idle, and can be withdrawn", async () => {
    const { key, address } = newKey();
    const [devices, capabilities] = [
      "/api/idle-compute/devices",
      { cpu: 2, memory_mb: 512, docker: false, wasm: true },
    ];
    await sendSigned(key, `POST ${devices}`, { capabilities });
    expect(await read(devices)).toEqual(having({ address, free: false }));
    await sendSigned(key, `POST ${devices}/${address}/heartbeat`, { free: true });
    expect(await read(`${devices}/${address}`)).toMatchObject({ free: true });
    expect(await read("/api/idle-compute/stats")).toMatchObject({ free: 1 });
    await sendSigned(key, `DELETE ${devices}/${address}`);
    await expectEventually(`${devices}/${address}`, { status: 404 });
  }),
  row("F19", "a device works only while its owner does not need it", async () => {
    const [phone, devices] = [await getAdapterClient("device"), "/api/idle-compute/devices"];
    const path = `${devices}/${phone.address}`;
    const itself = { device_id: "p1", device_type: "android", cpu_cores: 8, memory_mb: 2_048 };
    await phone.call(`POST ${devices}`, { ...itself, battery_percent: 80, is_charging: true });
    expect(await read(path)).toMatchObject({ free: true, capabilities: { cpu: 8 } });
    await phone.call(`POST ${devices}/p1/heartbeat?battery=79&is_charging=false`);
    expect([await read(path), await phone.call(`GET ${devices}/p1`)]).toMatchObject([
      { free: false },
      { free: false },
    ]);
    const second = { device_id: "p2", device_type: "ios", battery_percent: 40 };
    const { address } = await phone.call(`POST ${devices}`, second);
    expect(await read(`${devices}/${address}`)).toMatchObject({ free: true });
    const listed = (await phone.call(`GET /fog${devices}`)).devices;
    expect(listed.slice(-2)).toMatchObject([
      { id: "p1", type: "android", battery: 79 },
      { id: "p2", type: "ios", battery: 40, address },
    ]);
    expect(await phone.call(`GET ${devices}?device_type=ios`)).toMatchObject({ total: 1 });
    expect(await phone.call("GET /api/idle-compute/stats")).toMatchObject({
      totalResources: { avgBattery: 59.5 },
      deviceTypes: { android: 1, ios: 1, desktop: 0 },
    });
    await phone.call(`DELETE ${devices}/p2`);
    expect(await phone.ask(`POST ${devices}/p2/heartbeat`)).toMatchObject({ status: 404 });
    await phone.call(`DELETE ${devices}/p1`);
    await expectEventually(path, { status: 404 });
  }),
  row("F20", "an oblivious call (Fog Compute's circuit) arrives, and is counted", async () => {
    const members = cluster.nodes.map(({ url }) => url);
    const client = createClient({ members, oblivious: true }).service<typeof counter>();
    const { value } = await client.call("POST /increment");
    expect(await read("/counter")).toMatchObject({ value });
    await soon(async () => (await read("/api/privacy/stats")).answered).toBeGreaterThan(0);
    await soon(() => read("/api/privacy/circuits")).toEqual(having({ isInUse: true }));
    expect(await read("/api/privacy/circuits")).not.toEqual(having({ relayed: 0 }));
  }),
  row("F22", "the network's statistics count both peers", async () => {
    await expectEventually("/api/p2p/stats", { peers: 2, connected: 2 });
    const client = await getAdapterClient("creator");
    await soon(() => client.call("GET /api/p2p/stats")).toMatchObject({
      connectedPeers: 2,
      networkHealth: 1,
    });
  }),
  row("F24", "a benchmark uses its parameters, or refuses them", async () => {
    const client = await getAdapterClient("creator");
    const start = (body: object) => client.ask(buttons.benchmark.route, body);
    expect(await start({ concurrency: 500 })).toMatchObject({ status: 400 });
    const { answer } = await start({ ...buttons.benchmark.body, concurrency: 2 });
    expect(answer).toMatchObject(buttons.benchmark.reads);
    const [key, end] = ["/", "0"].map((last) => btoa(`dstack-cluster/benchmark/keys${last}`));
    const keys = () => call("POST /v3/kv/range", { key, range_end: end }, { at: there });
    await soon(keys).toMatchObject({ count: "2" });
    expect([answer.lastsMs, (await start({})).status]).toEqual([60_000, 409]);
    const stop = (id: string) => client.ask(`POST /api/benchmarks/stop?benchmark_id=${id}`);
    expect(await stop("another")).toMatchObject({ status: 409 });
    expect((await stop(answer.id)).answer).toMatchObject({ success: true, stopped: answer.id });
    await expectPage(pages.benchmarks);
    await expectEventually("/api/benchmarks/data", { running: null, last: { id: answer.id } });
  }),
  row("F26", "Fog Compute's environment variables configure a node", async () => {
    expect(readNodeLog(third)).toContain("API_HOST: read as HTTP_HOST");
    const { value } = await call(
      "POST /increment",
      {},
      { at: third, headers: { origin: frontend } },
    );
    expect(await read("/counter")).toMatchObject({ value });
  }),
  row("F27", "one file adds an endpoint", async () => {
    await call("PUT /notes/first", { text: "hello" });
    expect(await read("/notes/first")).toEqual({ text: "hello" });
  }),
  row(
    "F28",
    "/health names the component that failed",
    late(async () => {
      const { parts } = (await outage()).health;
      expect(parts).toEqual(having({ part: "database", ok: false }, { part: "chain", ok: true }));
    }),
  ),
  row(
    "F29",
    "Prometheus metrics count requests to Fog Compute's routes; for tokens and rate limits see D20 and L20",
    async () => {
      await read("/api/p2p/stats");
      expect(await read("/metrics")).toMatch(
        /http_requests_total\{.*"\/api\/p2p\/stats".*\} [1-9]/,
      );
    },
  ),
  row("F30", "a node serves behind a proxy, and with TLS", async () => {
    const from = async (client: string) =>
      (await fetch(`${getUrl(third)}/status`, { headers: { "x-forwarded-for": client } })).status;
    const burst = (clientOf: (nth: number) => string) =>
      Promise.all(Array.from({ length: 30 }, (_, nth) => from(clientOf(nth))));
    expect(await burst((nth) => `192.0.2.${nth}`)).not.toContain(429);
    await soon(() => burst(() => "192.0.2.99")).toContain(429);
  }),
  row("F31", "a web control panel shows all services", async () => {
    const { answer } = await sendRequest("GET /", undefined, {
      headers: { accept: "text/html" },
    });
    const files = [...answer.matchAll(/"(console\/[\w.]+)"/g)].map(([, file]) => `/${file}`);
    expect(files).toContain("/console/app.js");
    for (const file of files) expect(await read(file)).not.toBe("");
  }),
];
