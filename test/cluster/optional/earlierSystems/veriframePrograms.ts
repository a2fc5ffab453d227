/**
 * The requests of VeriFrame's worker and front end (at their commit 6f6e363), and the fields that they read from the
 * responses. Each program has its own adapter, and keeps its own address: only the URLs are ours.
 */
import { expect, onTestFinished } from "vitest";
import { createViemActions } from "../../../../scripts/lib/viem.ts";
import { program } from "../../../support/commandLine.ts";
import { freePort, startProcess } from "../../../support/processes.ts";
import { startRpcProxy } from "../../../support/rpcProxy.ts";
import {
  chain,
  cluster,
  expectEventually,
  getUrl,
  having,
  here,
  type Json,
  pluck,
  read,
  there,
} from "./fixture.ts";
import { once } from "./row.ts";
import { cid, description, ether, image } from "./scenarios.ts";
import { keyFile, openClient } from "./unchanged.ts";

const jobs = "/api/v1/jobs";
const [walletAddress, workerAddress] = [`0x0${"6".repeat(63)}`, `0x${"1234".repeat(10)}`];
const reward = ether / 4n;
const time = expect.stringMatching(/^\d{4}-.*Z$/);

/** Both programs ask for a challenge, and return it with two numbers as its signature. */
async function signIn(url: string, address: string, route: "authenticate" | "worker-auth") {
  let authorization = {};
  async function call(request: string, body?: object): Promise<Json> {
    const [method = "", path = ""] = request.split(" ");
    const headers = { "content-type": "application/json", ...authorization };
    const init = { method, headers, body: body ? JSON.stringify(body) : null };
    const response = await fetch(url + path, init);
    const answer: Json = await response.json();
    expect(response.status, `${request}: ${JSON.stringify(answer)}`).toBe(200);
    return answer;
  }
  const { message, timestamp, nonce } = await call("POST /api/v1/auth/challenge", { address });
  expect([message, nonce]).toEqual([expect.any(String), expect.any(String)]);
  const signed = { address, message, signature: ["0x1", "0x2"], timestamp: Number(timestamp) };
  const session = await call(`POST /api/v1/auth/${route}`, signed);
  // The front end sends its token only to ask who is signed in, and to sign out.
  if (route === "worker-auth") authorization = { authorization: `Bearer ${session.access_token}` };
  return { session, call };
}

/** Both programs upload to IPFS's API, and read only the hash. */
async function addFile(url: string, name: string, content: string): Promise<string> {
  const body = new FormData();
  body.append("file", new File([content], name));
  const response = await fetch(`${url}/api/v0/add`, { method: "POST", body });
  return ((await response.json()) as Json).Hash;
}

const download = async (url: string, hash: string) => (await fetch(`${url}/ipfs/${hash}`)).text();
const readBalance = (address: string) =>
  createViemActions(chain()).getBalance({ address: address as `0x${string}` });

/** What the front end's form sends. No other worker of the table has this GPU. */
const toPost = (chainJobId: number, creator: string, asset: string) => ({
  chain_job_id: chainJobId,
  creator_address: creator,
  asset_cid_part1: asset,
  reward_amount: Number(reward),
  deadline: new Date(description.deadline * 1_000).toISOString(),
  min_reputation: 400,
  required_capabilities: '{"gpu": "RTX 4090", "ram": "32GB"}',
});

/** The front end posts a job. The worker gives up on it once, then renders it, and is paid. */
const render = once(async () => {
  const [creator, renderer] = [await openClient("front-end"), await openClient("renderer")];
  onTestFinished(async () => void (await Promise.all([creator.close(), renderer.close()])));
  const frontEnd = await signIn(creator.url, walletAddress, "authenticate");
  await signIn(renderer.url, workerAddress, "worker-auth");
  const registered = await read(`/api/v1/workers/${renderer.address}`);
  const hardware = { hardware_specs: { gpu: "RTX 4090", ram_gb: 32 } };
  await renderer.call("POST /api/v1/workers/register", hardware);
  const worker = await signIn(renderer.url, workerAddress, "worker-auth");

  const asset = await addFile(creator.url, "scene.blend", "a scene");
  const post = toPost(77, frontEnd.session.user.address, asset);
  const { id } = await frontEnd.call(`POST ${jobs}/`, post);
  const unfit = { ...post, chain_job_id: 78, reward_amount: 0, min_reputation: 1_000 };
  const unfitJob = await frontEnd.call(`POST ${jobs}/`, unfit);

  const own = { worker_address: workerAddress };
  const poll = () => worker.call(`GET ${jobs}/available?status=pending`);
  const polls = [await poll()];
  await worker.call(`POST ${jobs}/${id}/assign`, own);
  await poll();
  await expectEventually(`${jobs}/${id}`, { status: "assigned", failedBy: [renderer.address] });
  polls.push(await poll());
  await worker.call(`POST ${jobs}/${id}/assign`, own);
  const scene = await download(renderer.url, polls[1][0].full_asset_cid);
  const result = await addFile(renderer.url, "render.png0001.png", `a picture of ${scene}`);
  const parts = { result_cid_part1: result.slice(0, 31), result_cid_part2: result.slice(31) };
  await worker.call(`POST ${jobs}/${id}/complete`, { ...parts, quality_score: 100, ...own });
  polls.push(await poll());

  const pages = {
    list: await frontEnd.call(`GET ${jobs}/?creator_address=${creator.address}&limit=100`),
    statistics: await frontEnd.call(`GET ${jobs}/stats/overview`),
    job: await frontEnd.call(`GET ${jobs}/${id}`),
    events: await frontEnd.call(`GET ${jobs}/${id}/events?skip=0&limit=50`),
    byNumber: [await frontEnd.call(`GET ${jobs}/77`), await frontEnd.call(`GET ${jobs}/78`)],
    lastEvents: await frontEnd.call(`GET ${jobs}/77/events?skip=2`),
  };
  const before = await readBalance(renderer.address);
  // The front end's button for this does nothing, and the review period is an hour.
  await creator.call(`POST ${jobs}/77/complete`, { ...parts, quality_score: 90 });
  await renderer.close();
  const earned = (await readBalance(renderer.address)) - before;
  return { id, unfitJob, creator, renderer, registered, asset, result, polls, pages, earned };
});

export async function checkPolls(): Promise<void> {
  const { id, asset, polls, registered } = await render();
  expect(registered).toMatchObject({ capabilities: { cpu: 1, docker: true } });
  const offer = { id, full_asset_cid: asset };
  expect(polls).toMatchObject([[offer], [offer], []]);
}

export async function checkPages(): Promise<void> {
  const { id, unfitJob, creator, renderer, asset, result, pages } = await render();
  const card = { id, chain_job_id: 77, status: "completed", reward_amount: Number(reward) };
  expect(pages.list).toMatchObject([
    { id: unfitJob.id, chain_job_id: 78, status: "open", assigned_at: null, completed_at: null },
    { ...card, deadline: time, min_reputation: 400 },
  ]);
  const history = await read(`${jobs}/${id}/events`);
  const toTime = (event: string) =>
    new Date(history.findLast((entry: Json) => entry.event === event).atMs).toISOString();
  expect(pages.job).toMatchObject({
    ...card,
    creator_address: creator.address,
    worker_id: renderer.address,
    full_asset_cid: asset,
    full_result_cid: result,
    required_capabilities: expect.stringContaining('"memory_mb":32768'),
    quality_score: null,
    created_at: time,
    assigned_at: toTime("offered"),
    completed_at: toTime("completed"),
  });
  expect(pages.events).toEqual(
    having(
      { id: `${id}/1`, event_type: "created", timestamp: time, actor_address: creator.address },
      { event_type: "assigned", actor_address: renderer.address },
      { event_type: "completed", timestamp: toTime("completed") },
    ),
  );
  expect(pages.events.at(-1)).toMatchObject({ event_type: "created" });
  expect(pages.lastEvents).toEqual(pages.events.slice(2));
  expect(pages.byNumber).toMatchObject([{ id }, { id: unfitJob.id }]);
  const { jobs: count, byStatus } = pages.statistics;
  expect(pages.statistics).toMatchObject({
    total_jobs: count,
    jobs_last_24h: count,
    jobs_by_status: { completed: byStatus.submitted + byStatus.confirmed },
  });
}

export async function checkPayment(): Promise<void> {
  const { id, result, earned } = await render();
  expect(await download(getUrl(there), result)).toBe("a picture of a scene");
  await expectEventually(`${jobs}/${id}`, { chain: { closedIn: expect.any(String) } });
  // It pays the gas of the settlement.
  expect(earned).toBeGreaterThan((reward * 99n) / 100n);
}

/** The adapter is killed when the chain has its transaction, before it learns of that. */
export async function checkInterruptedPost(): Promise<void> {
  const [proxy, port] = [await startRpcProxy(cluster.rpcUrl), await freePort()];
  onTestFinished(proxy.stop);
  const target = ["--url", getUrl(here), "--rpc", proxy.url, "--key", keyFile("killed")];
  const killed = await startProcess({
    command: process.execPath,
    args: [program, "adapter", ...target, "--port", `${port}`, "--image", image, "--budget", "1"],
    ready: /signs as/,
  });
  onTestFinished(() => killed.stop("SIGKILL"));
  proxy.tamper(async ({ method }, respond) => {
    const response = await respond();
    if (method === "eth_sendRawTransaction") await killed.stop("SIGKILL");
    return response;
  });
  const post = toPost(5_000, /0x\w+/.exec(killed.readyLine)?.[0] ?? "", cid);
  const sent = { method: "POST", body: JSON.stringify(post) };
  await expect(fetch(`http://127.0.0.1:${port}${jobs}/`, sent)).rejects.toThrow();
  const own = `${jobs}?creator=${post.creator_address}`;
  await expectEventually(own, [{ kind: null }]);

  const { ask, call, close } = await openClient("killed");
  onTestFinished(close);
  const { id, kind } = await call(`GET ${jobs}/5000`);
  expect(kind).toBe("docker");
  const refusal = { status: 409, answer: { code: "job.exists", id } };
  expect(await ask(`POST ${jobs}/`, { ...post, min_reputation: 1 })).toMatchObject(refusal);
  expect(await call(`POST ${jobs}/`, post)).toMatchObject({ id, chain_job_id: 5_000 });
  expect(await ask(`POST ${jobs}/`, post)).toMatchObject(refusal);
  expect(await pluck(own, "id")).toEqual([id]);
  // Other rows expect no reward to be in escrow.
  await call(`PUT /api/jobs/${id}/status`, { status: "cancelled" });
}

/** A post has no name, and its client times out while the adapter pays. */
export async function checkAbandonedPost(): Promise<void> {
  const proxy = await startRpcProxy(cluster.rpcUrl);
  onTestFinished(proxy.stop);
  const { url, address, call, close } = await openClient("impatient", { rpc: proxy.url });
  onTestFinished(close);
  const ids: string[] = [];
  // A request under /fog is passed on inside the adapter, which must still notice the disconnection.
  for (const path of [jobs, `/fog${jobs}`]) {
    const timeout = new AbortController();
    proxy.tamper(({ method }, respond) => {
      if (method === "eth_sendRawTransaction") timeout.abort();
      return respond();
    });
    const post = { ...toPost(0, address, cid), chain_job_id: null };
    const sent = { method: "POST", body: JSON.stringify(post), signal: timeout.signal };
    await expect(fetch(url + path, sent)).rejects.toThrow();
    const { id } = await call(`POST ${jobs}/`, post);
    ids.push(id);
    await call(`PUT /api/jobs/${id}/status`, { status: "cancelled" });
  }
  const posted = await pluck(`${jobs}?creator=${address}&consistency=linearizable`, "id");
  expect(posted.toSorted()).toEqual(ids.toSorted());
}
