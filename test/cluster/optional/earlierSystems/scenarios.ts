/** What clients do on the cluster and its chains, where several rows need it. */
import { once as emitted } from "node:events";
import * as AbiFunction from "ox/AbiFunction";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { expect, onTestFinished, TestRunner, vi } from "vitest";
import { WebSocket } from "ws";
import { signerAddress } from "../../../../node/src/services/signed.ts";
import { sortedJson } from "../../../../node/src/services/typedCall.ts";
import { developmentAccount } from "../../../../scripts/contracts/outbox.ts";
import { main as doctor } from "../../../../scripts/doctor/main.ts";
import { waitForReceipt } from "../../../../scripts/lib/viem.ts";
import { deploymentBookAbi } from "../../../../scripts/optional/contracts/deploymentBook.abi.ts";
import { developmentBookCreation } from "../../../../scripts/optional/contracts/deploymentBook.ts";
import { jobBookAbi } from "../../../../scripts/optional/contracts/jobBook.abi.ts";
import { computeJobAddresses } from "../../../../scripts/optional/contracts/jobBook.ts";
import {
  createAccount,
  fundOnDevelopmentChain,
} from "../../../../scripts/optional/jobs/account.ts";
import { fundJob } from "../../../../scripts/optional/jobs/book.ts";
import { settleJob } from "../../../../scripts/optional/jobs/settleJob.ts";
import { openMarket } from "../../../../scripts/optional/jobs/worker/market.ts";
import {
  call,
  chain,
  cluster,
  database,
  expectEventually,
  getUrl,
  having,
  here,
  type Json,
  leader,
  read,
  sendRequest,
  sendSigned,
  soon,
  there,
} from "./fixture.ts";
import { once } from "./row.ts";

export const ether = 10n ** 18n;
export const cid = `bafkrei${"a".repeat(52)}`;
let keys = 0;

export function newKey() {
  keys += 1;
  const key = Hash.keccak256(Hex.fromNumber(keys, { size: 32 }));
  return { key, address: signerAddress(key) };
}

export const creator = newKey();

/** By default it gets no offers, so that a row alone decides what happens to its jobs. */
export async function newWorker(capabilities: object = {}, { takesOffers = false } = {}) {
  const worker = newKey();
  await sendSigned(worker.key, "POST /api/v1/workers/register", {
    capabilities: { cpu: 4, memory_mb: 4_096, docker: false, wasm: true, ...capabilities },
    contact: "ann@example.org",
    when_idle: !takesOffers,
  });
  return worker;
}
type Worker = Awaited<ReturnType<typeof newWorker>>;

export const description = {
  kind: "wasm",
  module: cid,
  deadline: Math.floor(Date.now() / 1_000) + 86_400,
  requirements: { cpu: 1, memory_mb: 64 },
};

/** Jobs use the chain's time, which members have once they have read the chain. */
export async function newJob(
  provider: Pick<Worker, "address">,
  more: object = {},
  route = "POST /api/v1/jobs",
): Promise<string> {
  await expectEventually("/api/v1/events/summary/stats", {
    chainTime: { block: expect.any(Number) },
  });
  return (
    await sendSigned(creator.key, route, { ...description, provider: provider.address, ...more })
  ).id;
}

export async function complete({ key }: Worker, id: string): Promise<void> {
  const { fence } = await sendSigned(key, `POST /api/v1/jobs/${id}/claim`);
  await sendSigned(key, `POST /api/v1/jobs/${id}/complete`, { fence, result: [cid], exit_code: 0 });
}

/** A verified worker has failed one job, and completed another that its creator confirmed. */
export const doneJob = once(async () => {
  const worker = await newWorker();
  await call(`POST /api/v1/workers/${worker.address}/verify`);
  const [failed, id] = [await newJob(worker), await newJob(worker, { min_reputation: 123 })];
  const { fence } = await sendSigned(worker.key, `POST /api/v1/jobs/${failed}/claim`);
  await sendSigned(worker.key, `POST /api/v1/jobs/${failed}/fail`, {
    fence,
    error: "out of memory",
  });
  await sendSigned(creator.key, `POST /api/v1/jobs/${id}/assign`, { worker: worker.address });
  await complete(worker, id);
  await sendSigned(creator.key, `POST /api/v1/jobs/${id}/confirm`, { quality: 95 });
  return { ...worker, id };
});

/** Registers, and never sends a heartbeat. */
export const silentWorker = once(() => newWorker({ gpu_model: "T4", vram_mb: 16_384 }));

export async function upload(text: string): Promise<string> {
  const response = await fetch(`${getUrl(here)}/api/v1/content`, { method: "POST", body: text });
  return ((await response.json()) as Json).cid;
}

export const jobBook = () => computeJobAddresses(cluster.deployment.contract).jobBook;

async function accountFor({ key }: Worker) {
  const account = createAccount(key, chain());
  await fundOnDevelopmentChain(account, chain());
  return account;
}

export async function registerOnChain(gpuModel: string, vramMb: number) {
  const worker = newKey();
  const capabilities = { cpu: 4, memoryMb: 8_192, gpuModel, vramMb, docker: false, wasm: true };
  const register = AbiFunction.fromAbi(jobBookAbi, "registerWorker");
  const data = AbiFunction.encodeData(register, [capabilities, ""]);
  await (await accountFor(worker)).send("register", { to: jobBook(), data });
  await expectEventually(`/api/nodes/${worker.address}`, { gpuModel });
  return worker;
}

/** From a provider's registration and a job's funding on the chain, by the cluster's offer, to its pay there. */
export const paidJob = once(async () => {
  const worker = await registerOnChain("H100", 81_920);
  const [account, inputCid] = [await accountFor(creator), await upload("input\n")];
  const jobSpec = { ...description, requirements: { cpu: 1, memory_mb: 64, gpu_model: "H100" } };
  const descriptionHash = Hash.keccak256(Hex.fromString(sortedJson(jobSpec)));
  const terms = { reward: ether, deadline: jobSpec.deadline, reviewSeconds: 3_600 };
  const id = await fundJob(account, jobBook(), { ...terms, descriptionHash, inputCid });
  await expectEventually(`/api/jobs/${id}`, { status: "open" });
  await call(`POST /api/v1/jobs/${id}/description`, jobSpec);
  await sendSigned(worker.key, "POST /api/v1/workers/heartbeat");
  await expectEventually(`/api/jobs/${id}`, { status: "assigned", worker: worker.address });
  const offered = await read(`/api/v1/jobs/available?worker=${worker.address}`);
  await complete(worker, id);
  await sendSigned(creator.key, `PUT /api/jobs/${id}/status`, { status: "confirmed", quality: 95 });
  const before = await createAccount(worker.key, chain()).balance();
  const market = await openMarket({
    members: [getUrl(there)],
    signer: creator.key,
    contract: null,
  });
  await settleJob({ market, account, rpc: chain(), book: jobBook() }, id);
  const earned = (await createAccount(worker.key, chain()).balance()) - before;
  return { ...worker, id, inputCid, offered, earned };
});

/** Sends transactions as the account that owns the development chain's contracts and tokens. */
export async function transact(...transactions: readonly object[]): Promise<void> {
  for (const transaction of transactions) {
    // An estimate may be too low a second later, when votes need a checkpoint more.
    const sent = { from: developmentAccount, gas: Hex.fromNumber(1_000_000), ...transaction };
    const hash = await chain().call("eth_sendTransaction", [sent]);
    expect(await waitForReceipt(chain(), hash as Hex.Hex, 60_000)).toMatchObject({
      status: "success",
    });
  }
}

export async function passSeconds(seconds: number): Promise<void> {
  await chain().call("evm_increaseTime", [seconds]);
  await chain().call("evm_mine", []);
}

export const image = `shop@sha256:${"4f".repeat(32)}`;

export function callDeploymentBook(name: "deploy" | "setReplicas" | "remove", ...args: unknown[]) {
  const data = AbiFunction.encodeData(AbiFunction.fromAbi(deploymentBookAbi, name), args as never);
  return transact({ to: developmentBookCreation(cluster.deployment.contract).address, data });
}

/** @returns the messages, which grow until the test ends */
export async function listen(path: string, url = getUrl(there)): Promise<readonly Json[]> {
  const socket = new WebSocket(url.replace("http", "ws") + path);
  onTestFinished(() => socket.terminate());
  const messages: Json[] = [];
  socket.on("message", (data) => messages.push(JSON.parse(String(data))));
  await emitted(socket, "open");
  return messages;
}

/** The results of `doctor` for the cluster, with this DATABASE_URL. */
export async function runDoctor(databaseUrl = "") {
  vi.stubEnv("DATABASE_URL", databaseUrl);
  return (await doctor(["--data-dir", cluster.layout.dataDir]).finally(vi.unstubAllEnvs)).document;
}

export function requireDatabase() {
  if (database !== null) return database;
  return TestRunner.getCurrentTest()?.context.skip("PostgreSQL cannot run here") ?? expect.fail();
}

/** Waits until the database has such a row. */
export async function expectMirrored(table: string, id: string, row: object): Promise<void> {
  const server = requireDatabase();
  const rows = () => server.query(`SELECT * FROM dstack_cluster.${table} WHERE id = '${id}'`);
  await soon(() => rows().catch(() => [])).toMatchObject([row]);
}

/** The database is lost, a job is posted, and an empty database takes its place. */
export const outage = once(async () => {
  const server = requireDatabase();
  await server.throwAway();
  const id = await newJob(newKey());
  const job = await read(`/api/scheduler/jobs/${id}`);
  // Only the leader writes to it.
  const fetchHealth = async () => read("/health?verbose", await leader());
  await soon(fetchHealth).toMatchObject({ away: ["database"] });
  const health = await fetchHealth();
  await server.begin();
  return { id, job, health };
});

/** The leader is killed, and started again once another one leads. */
export const failover = once(async () => {
  const { value } = await call("POST /increment");
  const lost = await leader();
  const { wallet } = (await read("/status", lost)).node;
  const witness = lost === here ? there : here;
  await cluster.kill(lost, "SIGKILL");
  const raised = await call("POST /increment", undefined, { at: witness });
  await expectEventually("/peers", having({ wallet, connected: false }), witness);
  // The new leader may serve before the contract names it.
  await expectEventually("/status", { leader: { recorded: true } }, witness);
  const { mandate } = await read("/status", witness);
  await expectEventually("/ws/metrics", { mandates: having({ mandate }) }, witness);
  const { mandates } = await read("/ws/metrics", witness);
  await cluster.restart(lost);
  await cluster.waitUntilServing(120_000);
  return { lost, value, raised, mandates };
});

/** Calls for which a user needs a permission are refused without one. */
export async function withPermissions(
  check: (tokens: { root: string; anna: string }) => Promise<void>,
) {
  const auth = (what: string, body: object, headers = {}) =>
    call(`POST /v3/auth/${what}`, body, { headers });
  for (const name of ["root", "anna"])
    await sendRequest("POST /v3/auth/user/add", { name, password: "secret" });
  await auth("user/grant", { user: "root", role: "root" });
  await auth("enable", {});
  const authenticate = async (name: string): Promise<string> =>
    (await auth("authenticate", { name, password: "secret" })).token;
  const tokens = { root: await authenticate("root"), anna: await authenticate("anna") };
  await check(tokens).finally(() => auth("disable", {}, { authorization: tokens.root }));
}
