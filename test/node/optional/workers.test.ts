import { afterEach, expect, test, vi } from "vitest";
import { readResult, toCallCommand, toRequest } from "../../../node/src/framework/command.ts";
import { workers } from "../../../node/src/optional/workers/index.ts";
import { signCall, signerAddress } from "../../../node/src/services/signed.ts";
import { loneCluster, loneStore } from "../../support/loneStore.ts";
import { ann, annsAddress, bob, bobsAddress, createKey, createMarket } from "./jobs/market.ts";

afterEach(() => {
  vi.restoreAllMocks();
});

const route = (address: string) => `/api/v1/workers/${address}`;
const [registration, beat] = ["POST /api/v1/workers/register", "POST /api/v1/workers/heartbeat"];
const capabilities = { cpu: 2, memoryMb: 2_048, docker: false, wasm: true };
const workload = `${"a1".repeat(20)}/${"c0".repeat(32)}`;

test("a worker's presence is a lease that each heartbeat renews", async () => {
  const { cluster, register, say, get } = createMarket();
  register(ann);
  await cluster.advance(20_000);
  expect(say(ann, "POST /api/v1/workers/heartbeat").body).toEqual({ leaseMs: 30_000 });
  await cluster.advance(29_999);
  expect(get(route(annsAddress))).toMatchObject({ active: true });
  await cluster.advance(1);
  expect(get(route(annsAddress))).toMatchObject({ active: false });
  say(ann, "POST /api/v1/workers/heartbeat");
  await cluster.advance(30_000);
  expect(get(route(annsAddress))).toMatchObject({ active: false });
  expect(say(bob, "POST /api/v1/workers/heartbeat").status).toBe(404);
});

test("a worker that never had a job is deleted soon", async () => {
  const { cluster, register, get } = createMarket();
  const registration = "POST /api/v1/workers/register";
  const capabilities = { cpu: 1, memoryMb: 1, docker: false, wasm: true };
  const unsigned = { route: registration, body: { capabilities }, nonce: 0 };
  const body = signCall(ann, cluster.cluster, unsigned);
  expect(cluster.call(registration, { body }).status).toBe(200);
  await cluster.advance(700_000);
  expect(get(route(annsAddress))).toMatchObject({ code: "worker.unknown" });
  expect(get(`${route(annsAddress)}/reputation-history`)).toEqual([]);
  // Somebody who has seen the registration cannot repeat it.
  expect(cluster.call(registration, { body }).body).toMatchObject({ code: "nonce.used" });
  register(ann);
  expect(get(route(annsAddress))).toMatchObject({ reputation: 500 });
});

test("a device gets jobs while it is idle, and its idle hours are counted", async () => {
  const { cluster, create, say, get } = createMarket();
  say(ann, registration, { capabilities, whenIdle: true });
  const id = create();
  const beat = async (free: boolean) => {
    say(ann, "POST /api/v1/workers/heartbeat", { free });
    await cluster.advance(10_000);
  };
  await beat(false);
  expect(get(`/api/v1/jobs/${id}`)).toMatchObject({ status: "open" });
  await beat(true);
  expect(get(`/api/v1/jobs/${id}`)).toMatchObject({ status: "assigned", worker: annsAddress });
  for (const free of [true, true, false, false, true]) await beat(free);
  // The time after its last report does not count.
  await cluster.advance(60_000);
  await beat(true);
  const [device, ...others] = get("/api/v1/devices") as {
    hoursGiven: number;
    hoursByDay: Record<string, number>;
  }[];
  expect(others).toEqual([]);
  expect(device).toMatchObject({ address: annsAddress, free: true });
  expect(device?.hoursGiven).toBeCloseTo(30 / 3_600);
  const byDay = Object.values(device?.hoursByDay ?? {});
  expect(byDay.reduce((sum, hours) => sum + hours, 0)).toBeCloseTo(30 / 3_600);
});

test("only a device itself can withdraw its registration, and it then gets no jobs", async () => {
  const { cluster, create, register, say, get } = createMarket();
  say(ann, registration, { capabilities, whenIdle: true });
  register(bob);
  const device = `DELETE /api/v1/devices/${annsAddress}`;
  expect(get("/api/v1/devices/stats/overview")).toEqual({
    devices: 1,
    free: 0,
    jobsCompleted: 0,
    hoursGiven: 0,
  });
  expect(say(bob, device)).toMatchObject({ status: 403, body: { code: "device.foreign" } });
  expect(say(bob, `DELETE /api/v1/devices/${bobsAddress}`).status).toBe(404);
  say(ann, beat);
  expect(say(ann, device).body).toEqual({ address: annsAddress });
  expect(get("/api/v1/devices")).toEqual([]);
  const id = create();
  await cluster.advance(1_000);
  expect(get(`/api/v1/jobs/${id}`)).toMatchObject({ worker: bobsAddress });
});

test("the device routes ignore workers that are not devices", async () => {
  const { cluster, register, say, get } = createMarket();
  say(ann, registration, { capabilities, whenIdle: true });
  register(bob);
  const device = (address: string) => `/api/v1/devices/${address}`;
  const [listed] = get("/api/v1/devices") as object[];
  expect(get(device(annsAddress))).toEqual(listed);
  expect(say(ann, `POST ${device(annsAddress)}/heartbeat`).body).toEqual({ leaseMs: 30_000 });
  expect(get(device(annsAddress))).toMatchObject({ free: true });
  await cluster.advance(1_000);
  for (const address of [bobsAddress, "no-such-device"]) {
    const unknown = {
      code: "device.unknown",
      detail: `there is no device "${address}": GET /api/v1/devices lists them`,
    };
    expect(get(device(address))).toMatchObject(unknown);
    const beat = say(bob, `POST ${device(address)}/heartbeat`);
    expect(beat).toMatchObject({ status: 404, body: unknown });
  }
  const foreign = say(bob, `POST ${device(annsAddress)}/heartbeat`);
  expect(foreign).toMatchObject({ status: 403, body: { code: "device.foreign" } });
});

test("an operator can verify a worker, which is recorded once in its history", () => {
  const { register, call, get } = createMarket();
  register(ann);
  for (const _ of [1, 2]) expect(call(`POST ${route(annsAddress)}/verify`).status).toBe(200);
  expect(get(route(annsAddress))).toMatchObject({
    verified: true,
    verifiedBy: "operator",
    reputation: 600,
  });
  expect(get(`${route(annsAddress)}/reputation-history`)).toMatchObject([
    { reason: "registered", delta: 500, reputation: 500 },
    { reason: "verified", delta: 100, reputation: 600 },
  ]);
  const withoutPrefix = route(annsAddress.slice(2));
  expect(get(`${withoutPrefix}/reputation-history`)).toMatchObject({ code: "worker.unknown" });
  expect(call(`POST ${route(bobsAddress)}/verify`).status).toBe(404);
});

test("a worker is verified while it authenticates with a workload's certificate", async () => {
  const { cluster, call, get } = createMarket();
  let nonce = 0;
  const sendSigned = (route: string, body: object, caller?: string) => {
    nonce += 1;
    return call(route, signCall(ann, cluster.cluster, { route, body, nonce }), caller);
  };
  const getWorker = () => get(route(annsAddress)) as object;
  const verifiedByWorkload = { verified: true, verifiedBy: workload, reputation: 600 };
  sendSigned(registration, { capabilities }, "anna");
  expect(getWorker()).toMatchObject({ verified: false, verifiedBy: null, reputation: 500 });
  sendSigned(registration, { capabilities }, workload);
  expect(getWorker()).toMatchObject(verifiedByWorkload);
  sendSigned(beat, {});
  expect(getWorker()).toMatchObject({ ...verifiedByWorkload, verified: false });
  sendSigned(beat, {}, workload);
  expect(getWorker()).toMatchObject(verifiedByWorkload);
  await cluster.advance(30_000);
  expect(getWorker()).toMatchObject({ ...verifiedByWorkload, active: false, verified: false });
  sendSigned(beat, {}, workload);
  expect(getWorker()).toMatchObject({ ...verifiedByWorkload, changes: 2 });
});

test("a workload that the contract no longer lists cannot make a worker verified, even with a certificate", async () => {
  const roles = new Map([[workload, ["any"]]]);
  const store = loneStore({ rootPassword: "", contractRoles: (name) => roles.get(name) ?? [] });
  const verifiedAt = async (nonce: number) => {
    const body = signCall(ann, loneCluster, { route: registration, body: { capabilities }, nonce });
    const command = toCallCommand(registration, { params: {}, query: null, body });
    const request = toRequest(workers, command, { caller: workload, idempotencyKey: null });
    const { result } = await store.executeRequest(request, new AbortController().signal);
    return (JSON.parse(readResult(result).body) as { verified: boolean }).verified;
  };
  expect(await verifiedAt(1)).toBe(true);
  roles.clear();
  expect(await verifiedAt(2)).toBe(false);
});

test("a member that registers as a worker is verified by its own attestation", () => {
  const { cluster, call, get } = createMarket();
  const [member = ""] = cluster.cluster.members;
  const key = createKey("1e");
  expect(signerAddress(key)).toBe(member);
  const sendSigned = (route: string, body: object, nonce: number) =>
    call(route, signCall(key, cluster.cluster, { route, body, nonce }));
  sendSigned(registration, { capabilities }, 1);
  expect(get(route(member))).toMatchObject({
    kind: "member",
    verified: true,
    verifiedBy: "member",
  });
});

test("workers can be filtered by capability, and registering again keeps their history", () => {
  const { register, call, get } = createMarket();
  const carl = createKey("ca");
  register(ann, { gpuModel: "H100", vramMb: 80_000 });
  register(bob, { gpuModel: "H100", vramMb: 40_000 });
  register(carl);
  call(`POST ${route(bobsAddress)}/verify`);
  register(bob, { gpuModel: "H100", vramMb: 48_000 });
  const found = (query: object) =>
    (get("/api/v1/workers", query) as { address: string }[]).map(({ address }) => address);
  expect(found({}).toSorted()).toEqual([annsAddress, bobsAddress, signerAddress(carl)].toSorted());
  expect(found({ gpuModel: "H100", minVramMb: "50000" })).toEqual([annsAddress]);
  expect(found({ verifiedOnly: "true", minReputation: "600" })).toEqual([bobsAddress]);
  expect(found({ skip: "1", limit: "1" })).toHaveLength(1);
  expect(get("/api/v1/workers/stats/overview")).toMatchObject({
    workers: 3,
    active: 3,
    verified: 1,
    members: 0,
  });
});

/** The worker as the service `events` reads it from the contract's log. */
const announced = {
  worker: annsAddress,
  capabilities: {
    cpu: 8,
    memoryMb: 16_384,
    gpuModel: "",
    vramMb: 0,
    docker: false,
    wasm: true,
  },
  contact: "ann@example.org",
};

test("a worker that registers on the chain is listed, and gets jobs after its first heartbeat", async () => {
  const { cluster, tell, create, get, say } = createMarket();
  await tell("WorkerRegistered", announced);
  expect(get(route(annsAddress))).toMatchObject({
    active: false,
    verified: false,
    reputation: 500,
    contact: "ann@example.org",
    capabilities: { cpu: 8, gpuModel: null },
  });
  const id = create();
  const statusOfJob = () => (get(`/api/v1/jobs/${id}`) as { status: string }).status;
  await cluster.advance(2_000);
  expect(statusOfJob()).toBe("open");
  expect(say(ann, "POST /api/v1/workers/heartbeat").status).toBe(200);
  await cluster.advance(2_000);
  expect(statusOfJob()).toBe("assigned");
});

test("a worker that registers on the chain is deleted after a day without a heartbeat", async () => {
  const { cluster, tell, get, say } = createMarket();
  await tell("WorkerRegistered", announced);
  await tell("WorkerRegistered", { ...announced, worker: bobsAddress });
  await cluster.advance(86_000_000);
  expect(say(ann, "POST /api/v1/workers/heartbeat").status).toBe(200);
  await cluster.advance(500_000);
  expect(get("/api/v1/workers")).toMatchObject([{ address: annsAddress }]);
});

test("a known worker that registers on the chain updates its capabilities and stays active", async () => {
  const { tell, register, call, get } = createMarket();
  register(ann);
  call(`POST ${route(annsAddress)}/verify`);
  const capabilities = { ...announced.capabilities, gpuModel: "H100", vramMb: 80_000 };
  await tell("WorkerRegistered", { ...announced, capabilities });
  expect(get(route(annsAddress))).toMatchObject({
    active: true,
    verified: true,
    reputation: 600,
    capabilities,
  });
});

test("an invalid registration on the chain is skipped, and does not block later ones", async () => {
  const warn = vi.spyOn(console, "warn").mockReturnValue();
  const { tell, get } = createMarket();
  const capabilities = { ...announced.capabilities, cpu: 0 };
  await tell("WorkerRegistered", { ...announced, worker: bobsAddress, capabilities });
  expect(warn).toHaveBeenCalledWith(expect.stringMatching(/event 1, WorkerRegistered: .*cpu/s));
  await tell("WorkerRegistered", announced);
  expect(get("/api/v1/workers")).toMatchObject([{ address: annsAddress }]);
});
