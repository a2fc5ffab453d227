/** The routes that the adapter serves only for Fog Compute's clients. */
import type { Context, Hono, Next } from "hono";
import type { Market } from "../../../jobs/worker/market.ts";
import type { Extension, Forward } from "../extension.ts";
import { parseBody, refuse } from "../fields.ts";
import { type Adapter, createPostHandler, createStatusHandler } from "../writes.ts";
import { createDeviceWrites, requireDevice } from "./devices.ts";
import { createDeviceViews } from "./deviceViews.ts";
import { createGovernanceWrites } from "./governance.ts";
import { createJobViews, keepJobNames } from "./jobs.ts";
import type { Joiner } from "./joiner.ts";
import { createNetworkViews } from "./networkViews.ts";
import { type Notes, openNotes } from "./notes.ts";
import { toFogResponse } from "./responses.ts";
import { createTokenViews } from "./tokenViews.ts";
import { addViews } from "./views.ts";

/** @param joiner null unless the adapter may add nodes */
export function createFogExtension(adapter: Adapter, joiner: Joiner | null): Extension {
  const { market } = adapter.jobContext;
  const notes = openNotes(`${adapter.options.key}.fog.json`, adapter.log);
  const views = {
    ...createNetworkViews(market),
    ...createTokenViews(market),
    ...createJobViews(market, notes),
    ...createDeviceViews(market, notes),
  };
  return {
    writes: {
      ...createDeviceWrites(adapter, notes),
      ...createGovernanceWrites(adapter),
      "POST /api/scheduler/jobs": keepJobNames(createPostHandler(adapter), notes),
      "PATCH /api/scheduler/jobs/:id": createStatusHandler(adapter),
      "DELETE /api/scheduler/jobs/:id": createStatusHandler(adapter, "cancelled"),
    },
    addRoutes(app, forward) {
      app.get("/api/idle-compute/devices", selectDevices);
      addViews(app, views);
      addForwardedRoutes(app, forward, market, notes);
      app.post("/api/betanet/deploy", (context) => deployMixnode(context, forward, joiner));
    },
    convertResponse: toFogResponse,
  };
}

function searchWithout(context: Context, names: readonly string[]): string {
  const kept = Object.entries(context.req.query()).filter(([name]) => !names.includes(name));
  return `?${new URLSearchParams(kept.map(([name, value = ""]) => [name, value]))}`;
}

function addForwardedRoutes(app: Hono, forward: Forward, market: Market, notes: Notes): void {
  app.get("/api/idle-compute/devices", (context) => {
    return forward(context, { search: searchWithout(context, ["status", "device_type"]) });
  });
  app.get("/api/idle-compute/devices/:id", (context) => {
    const id = context.req.param("id");
    const isAddress = /^0x[0-9a-f]{40}$/i.test(id) && notes.findDevice(id) === undefined;
    const address = isAddress ? id : requireDevice(notes, market, id).address;
    return forward(context, { path: `/api/idle-compute/devices/${address}` });
  });
  // The control panel names no address.
  app.get("/api/tokenomics/:what{balance|rewards}", (context) => {
    const query = { address: market.address, ...context.req.query() };
    return forward(context, { search: `?${new URLSearchParams(query)}` });
  });
  // These requests need no signature.
  app.post("/api/benchmarks/start", (context) => forward(context));
  app.post("/api/benchmarks/stop", async (context) => {
    const id = context.req.query("benchmark_id");
    if (id !== undefined) await requireNoOtherBenchmark(market, id);
    return await forward(context, { search: searchWithout(context, ["benchmark_id"]) });
  });
}

/** A member checks the request and the caller's permission, and turns on a relay that is off if there is one. */
async function deployMixnode(context: Context, forward: Forward, joiner: Joiner | null) {
  const request = context.req.raw.clone();
  const response = await forward(context);
  if (response.status !== 409) return response;
  const problem = (await response.clone().json()) as { readonly code: string };
  if (problem.code !== "privacy.allRelay") return response;
  if (joiner === null) {
    const expected = "expected a new member, which `join` or `adapter --may-join` adds";
    refuse(409, problem.code, `all members relay already: ${expected}`);
  }
  const { region } = parseBody(await request.text());
  return Response.json({ member: await joiner(region), relays: false, status: "deploying" });
}

type Device = { status: string; type: string | null; registeredMs: number };

/**
 * Members know neither a device's type nor Fog Compute's statuses, so the adapter filters the page that they return.
 * Fog Compute lists devices in the order of their registration.
 */
async function selectDevices(context: Context, next: Next): Promise<void> {
  await next();
  const { status, device_type: type } = context.req.query();
  if (!context.res.ok) return;
  const page = (await context.res.json()) as { devices: Device[] };
  const devices = page.devices.filter(
    (device) =>
      device.status === (status ?? device.status) && device.type === (type ?? device.type),
  );
  devices.sort((one, other) => one.registeredMs - other.registeredMs);
  context.res = Response.json({ devices, total: devices.length });
}

async function requireNoOtherBenchmark(market: Market, id: string): Promise<void> {
  type State = { readonly running: { readonly id: string } | null };
  const { running } = await market.call<State>("GET /api/v1/benchmark");
  if (running === null || running.id === id) return;
  refuse(
    409,
    "benchmark.other",
    `benchmark_id: expected the running one, ${running.id}, got ${id}`,
  );
}
