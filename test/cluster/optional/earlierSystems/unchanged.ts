/** Clients that sign nothing, and know none of our names. Each calls an adapter of its own. */
import { join } from "node:path";
import { expect } from "vitest";
import type { AdapterOptions } from "../../../../scripts/optional/earlierSystems/adapter/cli.ts";
import { openAdapter } from "../../../../scripts/optional/earlierSystems/adapter/main.ts";
import { freePort } from "../../../support/processes.ts";
import { cluster, expectEventually, getUrl, having, here, type Json, read } from "./fixture.ts";
import { once } from "./row.ts";
import { cid, description, ether, image } from "./scenarios.ts";

const clients = new Map<string, ReturnType<typeof openClient>>();

export function getAdapterClient(owner: "creator" | "worker" | "device") {
  const client = clients.get(owner) ?? openClient(owner);
  clients.set(owner, client);
  return client;
}

export const keyFile = (owner: string): string => join(cluster.layout.dataDir, `${owner}.key`);

export async function closeAdapters(): Promise<void> {
  await Promise.allSettled([...clients.values()].map(async (client) => (await client).close()));
}

/** The caller closes it. Another call with the same owner restarts the adapter. */
export async function openClient(owner: string, overrides: Partial<AdapterOptions> = {}) {
  await expectEventually("/api/v1/events/summary/stats", {
    chainTime: { block: expect.any(Number) },
  });
  const location = {
    dataDir: cluster.layout.dataDir,
    cluster: [getUrl(here)],
    key: keyFile(owner),
    ...overrides,
  };
  const options = { ...location, port: await freePort(), origin: [], image, budget: ether };
  const { url, address, close } = await openAdapter(options, () => undefined);
  async function ask(route: string, body?: object | string) {
    const [method = "", path = ""] = route.split(" ");
    const text = typeof body === "object" ? JSON.stringify(body) : (body ?? null);
    const response = await fetch(url + path, { method, body: text });
    return { status: response.status, answer: (await response.json()) as Json };
  }
  async function call(route: string, body?: object | string): Promise<Json> {
    const { status, answer } = await ask(route, body);
    expect(status, `${route}: ${JSON.stringify(answer)}`).toBe(200);
    return answer;
  }
  return { url, address, close, ask, call };
}

export const unchangedWorker = once(async () => {
  const client = await getAdapterClient("worker");
  await client.call("POST /api/v1/workers/register", {
    address: client.address,
    info_cid: null,
    capabilities: JSON.stringify({ blender: "4.0" }),
    hardware_specs: JSON.stringify({ cpu_cores: 8, ram_gb: 16, gpu: "RTX 3080" }),
    contact_info: "bob@example.org",
  });
  return client;
});

/** A job with a reward, from its posting to its creator's verdict, in VeriFrame's calls. */
export const renderedJob = once(async () => {
  const [creator, worker] = [await getAdapterClient("creator"), await unchangedWorker()];
  const [first, second, reward] = [cid.slice(0, 31), cid.slice(31), ether / 2n + 1n];
  const wanted = {
    chain_job_id: 1,
    creator_address: creator.address,
    asset_cid_part1: first,
    asset_cid_part2: second,
    deadline: new Date(description.deadline * 1_000).toISOString().slice(0, 19),
    min_reputation: 400,
    required_capabilities: JSON.stringify({ gpu_model: "RTX 3080" }),
  };
  const body = JSON.stringify(wanted).replace("{", `{"reward_amount":${reward},`);
  const { id } = await creator.call("POST /api/v1/jobs/", body);
  const [path, own] = [`/api/v1/jobs/${id}`, { worker_address: worker.address }];
  expect(await worker.call(`GET /api/v1/jobs/available?worker_address=${worker.address}`)).toEqual(
    having({ id, status: "open", full_asset_cid: cid }),
  );
  const step = async (what: string, payload: object) => ({
    answer: await worker.call(`POST ${path}/${what}`, payload),
    there: await read(path),
  });
  const assigned = await step("assign", own);
  const result = { result_cid_part1: first, result_cid_part2: second, ...own };
  const completed = await step("complete", { ...result, quality_score: 100 });
  await creator.call(`POST ${path}/complete`, { ...result, quality_score: 90 });
  return { id, wanted, reward, assigned, completed };
});
