/** Workers may leave the market of jobs at any time: another one does the work, or the price is refunded. */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { expect, test } from "vitest";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { signText } from "../../../node/src/chain/signed/signatures.ts";
import { memberWord } from "../../../node/src/framework/memberWord.ts";
import { envKeyStatementText } from "../../../node/src/services/sealedEnv.ts";
import { sortedJson } from "../../../node/src/services/typedCall.ts";
import { createWallet } from "../../../node/src/tee/own/wallet.ts";
import { guestSocket } from "../../../scripts/clusterAccess/layout.ts";
import { readRecord } from "../../../scripts/clusterAccess/record.ts";
import { main as doctor } from "../../../scripts/doctor/main.ts";
import { computeJobAddresses } from "../../../scripts/optional/contracts/jobBook.ts";
import { createAccount, fundOnDevelopmentChain } from "../../../scripts/optional/jobs/account.ts";
import { bookEvents, fundJob } from "../../../scripts/optional/jobs/book.ts";
import { cancelJob } from "../../../scripts/optional/jobs/cancel.ts";
import { openJobs } from "../../../scripts/optional/jobs/open.ts";
import { postJob, waitUntilKnown } from "../../../scripts/optional/jobs/post.ts";
import { verifyKeyAndSeal } from "../../../scripts/optional/jobs/seal.ts";
import { settleJob } from "../../../scripts/optional/jobs/settleJob.ts";
import { settleEarnings } from "../../../scripts/optional/jobs/worker/earnings.ts";
import { type Market, openMarket } from "../../../scripts/optional/jobs/worker/market.ts";
import { openMemberWallet } from "../../../scripts/optional/jobs/worker/member.ts";
import { createWasmProgram } from "../../../scripts/optional/jobs/worker/wasm.ts";
import { runWorker } from "../../../scripts/optional/jobs/worker/worker.ts";
import { useCluster } from "../../support/cluster.ts";
import { patienceMs } from "../../support/patience.ts";
import { printsVariables } from "../../support/printsVariables.ts";
import { testWorkflows } from "./jobs/workflows.ts";

type Job = { readonly id: string; readonly status: string };
type Claimed = { readonly fence: number };
type State = "assigned" | "preparing" | "running" | "submitted";

const patience = { timeout: 90_000, interval: 200 };
const capabilities = { cpu: 16, memoryMb: 16_384, docker: false, wasm: true, network: false };
/** Seconds until deadlines: one that passes here, and one that does not. */
const [soon, late] = [200, 3_600];
const cluster = useCluster({ nodeEnvironment: { CHECKPOINT_MS: "500" } });

test("doctor reports the local cluster healthy", async () => {
  const checks = ["local cluster", "contract", "timelock", "armed recovery", "private grants"];
  checks.push(...[1, 2, 3].map((at) => `node${at}: clients`));
  checks.push(...[1, 2, 3].map((at) => `node${at}: files`), "restart", "space", "effects");
  async function runDoctor() {
    const { document } = await doctor(["--data-dir", cluster.layout.dataDir]);
    // A busy machine may cause warnings about speed.
    const isAboutSpeed = /: (speed|disk|links|event loop|elections)$/;
    return (document as { check: string }[]).filter(({ check }) => !isAboutSpeed.test(check));
  }
  await expect
    .poll(runDoctor, patience)
    .toMatchObject(checks.map((check) => ({ check, result: "well" })));
});

test("a member can register as a worker with its own wallet, and is verified by its attestation", async () => {
  const { socketDir } = readRecord(cluster.layout.record) ?? { socketDir: "" };
  const signer = await openMemberWallet(guestSocket(socketDir, "node1"), undefined);
  const members = cluster.nodes.map(({ url }) => url);
  const market = await openMarket({ members, signer, contract: null });
  const registration = { capabilities, whenIdle: true };
  expect(await market.signedCall("POST /api/v1/workers/register", registration)).toMatchObject({
    kind: "member",
    verified: true,
    verifiedBy: "member",
    address: market.address,
  });
});

test("a job's environment variables reach its worker, and stay encrypted in transit", async () => {
  const target = {
    cluster: cluster.nodes.map(({ url }) => url),
    rpc: cluster.rpcUrl,
    dataDir: cluster.layout.dataDir,
  };
  const creator = await openJobs({ ...target, key: join(cluster.layout.dataDir, "creator.key") });
  const { market, content, account, rpc } = await openJobs({
    ...target,
    key: join(cluster.layout.dataDir, "worker.key"),
  });
  const module = join(cluster.layout.dataDir, "variables.wasm");
  await writeFile(module, Buffer.from(printsVariables, "base64"));
  const log = () => undefined;
  const needs = { cpu: 1, memoryMb: 64, verifiedOnly: false, network: false };
  const program = { module, inputs: [], command: ["none"], env: { TOKEN: "hidden" } };
  const reward = 10n ** 17n;
  const terms = { reward, hours: 2, review: 1, replication: 1, tier: "fast" } as const;
  const { id } = await postJob(creator, { ...program, ...needs, ...terms }, log);
  const params = { id };
  const shown = await market.call<object>("GET /api/v1/jobs/:id", { params });
  expect(shown).toMatchObject({ env: expect.stringMatching(/^[0-9a-f]{608}$/) });

  await market.signedCall("POST /api/v1/workers/register", { capabilities });
  await market.call("POST /api/v1/workers/:address/verify", {
    params: { address: market.address },
  });
  const { signal } = new AbortController();
  const outcomes = await runWorker({
    market,
    content,
    log,
    drainSignal: signal,
    abortSignal: signal,
    contact: null,
    minReward: 0n,
    policy: null,
    jobsMax: 1,
    programs: { wasm: createWasmProgram(content) },
    capabilities: { ...capabilities, gpuModel: null, vramMb: 0, network: false },
  });
  expect(outcomes).toEqual(["completed"]);
  const { output } = await market.call<{ output: string }>("GET /api/v1/jobs/:id/output", {
    params,
  });
  expect(output).toBe("TOKEN=hidden\0");
  await act(creator.market, "confirm", id, { quality: 90 });
  const before = await account.balance();
  const messages: string[] = [];
  const earnings = { market, account, rpc, log: (sentence: string) => messages.push(sentence) };
  await settleEarnings(earnings, AbortSignal.abort());
  expect(messages).toEqual([`${id}: its reward is paid`]);
  expect(await account.balance()).toBeGreaterThan(before + reward / 2n);
  // The remaining tests are for other workers: this one has said that it takes no more jobs.
  const itself = { params: { address: market.address } };
  expect(await market.call("GET /api/v1/workers/:address", itself)).toMatchObject({ free: false });
});

test("a job's variables are encrypted only to a key that a member has signed", async () => {
  const members = cluster.nodes.map(({ url }) => url);
  const privateKey = `0x${"c1".repeat(32)}`;
  const market = await openMarket({ members, signer: privateKey, contract: null });
  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
  const stranger = createWallet(Buffer.from("5c".repeat(32), "hex"));
  const publicKey = "ab".repeat(32);
  const { chainId, contract, address } = market;
  const owner = { chainId, contract, service: "jobs", owner: address } as const;
  const word = memberWord("jobs", envKeyStatementText(owner, publicKey));
  const keyResponse = { publicKey, signature: signText(stranger, word) };
  await expect(verifyKeyAndSeal(keyResponse, rpc, { TOKEN: "hidden" }, owner)).rejects.toThrow(
    `expected the signature of a member of ${market.contract}, got ${stranger.address}'s`,
  );
});

testWorkflows(cluster);

test("a job abandoned in any state is finished elsewhere or refunded, and settled by proof", async () => {
  const { ann, bob, creator, chain, post, settle } = await createFixture();
  const fences = new Map<string, number>();

  /** Makes Ann process a job up to this state, and then send nothing more about it. */
  async function leave(id: string, state: State): Promise<string> {
    await expect.poll(async () => (await shown(ann, id)).status, patience).toBe("assigned");
    if (state === "assigned") return id;
    const { fence } = await act<Claimed>(ann, "claim", id);
    fences.set(id, fence);
    if (state === "running") await act(ann, "heartbeat", id, { fence, state });
    if (state === "submitted") await act(ann, "complete", id, { fence, ...done });
    return id;
  }
  const leaveEach = async (ids: readonly string[]) => [
    await leave(ids[0] ?? "", "assigned"),
    await leave(ids[1] ?? "", "preparing"),
    await leave(ids[2] ?? "", "running"),
  ];

  // A new worker has one job at a time.
  const vouchFor = ({ address }: Market) =>
    creator.call("POST /api/v1/workers/:address/verify", { params: { address } });
  await ann.signedCall("POST /api/v1/workers/register", { capabilities });
  await vouchFor(ann);
  const [tooLate = "", unanswered = "", ...others] = await post([soon, ...Array(7).fill(late)]);
  await leave(tooLate, "running");
  await leave(unanswered, "submitted");
  const cancelled = await leaveEach(others.slice(0, 3));
  const left = await leaveEach(others.slice(3));
  for (const id of cancelled) await act(creator, "cancel", id);
  await expect(act(creator, "cancel", unanswered)).rejects.toThrow("submitted");

  // One job's deadline passes, and for the other the creator's time to check the result.
  await chain.call("evm_increaseTime", [soon]);
  await chain.call("anvil_mine", ["0x3"]);
  const expireJob = async (id: string) =>
    (await creator.call<Job>("POST /api/v1/jobs/:id/expire", { params: { id } })).status;
  await expect.poll(() => expireJob(tooLate), patience).toBe("expired");
  await expect.poll(() => expireJob(unanswered), patience).toBe("confirmed");

  await bob.signedCall("POST /api/v1/workers/register", { capabilities });
  await vouchFor(bob);
  await expect.poll(() => doOffered(bob, left), patience).toEqual(left.map(() => "submitted"));
  for (const [id, fence] of fences) {
    await expect(act(ann, "complete", id, { fence, ...done })).rejects.toThrow(
      /fence|state|happen/,
    );
  }
  for (const id of left) await act(creator, "confirm", id, { quality: 90 });

  for (const id of [...cancelled, tooLate]) expect(await settle(id)).toBe(creator.address);
  expect(await settle(unanswered)).toBe(ann.address);
  for (const id of left) expect(await settle(id)).toBe(bob.address);
  expect(await chain.balanceOfBook()).toBe(0n);
});

test("with authentication enabled, a user without permissions can still post and cancel a job", async () => {
  const [member = "", ...others] = cluster.nodes.map(({ url }) => url);
  const target = {
    cluster: [member, ...others],
    rpc: cluster.rpcUrl,
    dataDir: cluster.layout.dataDir,
  };
  const root = { name: "root", password: "of this test" };
  for (const [path, body] of [
    ["role/add", { name: "root" }],
    ["user/add", root],
    ["user/grant", { user: "root", role: "root" }],
    ["enable", {}],
  ] as const) {
    const request = { method: "POST", body: JSON.stringify(body) };
    expect((await fetch(`${member}/v3/auth/${path}`, request)).status).toBe(200);
  }
  const stranger = await openJobs({ ...target, key: join(cluster.layout.dataDir, "stranger.key") });
  const request = stranger.market.call("GET /api/v1/content");
  await expect(request).rejects.toThrow("no token");
  const module = "scripts/commands/demo/words.wasm";
  const needs = { cpu: 1, memoryMb: 64, verifiedOnly: false, network: false, env: {} };
  const terms = { reward: 10n ** 12n, hours: 2, review: 3, replication: 1, tier: "fast" } as const;
  const jobSpec = { module, inputs: ["README.md"], command: [], ...needs, ...terms };
  const { id, inputs } = await postJob(stranger, jobSpec, () => undefined);
  const job = { kind: "wasm", inputs, reviewSeconds: 10_800, creator: stranger.market.address };
  expect(await shown(stranger.market, id)).toMatchObject(job);
  await cancelJob(stranger, id);
  const fetchStatus = async () => (await shown(stranger.market, id)).status;
  await expect.poll(fetchStatus, patience).toBe("cancelled");
  await expect(cancelJob(stranger, id)).rejects.toThrow(
    `${id} is cancelled: expected an active job without`,
  );
});

const done = { result: [], exitCode: 0 };

function act<Result>(by: Market, what: string, id: string, body: object = {}): Promise<Result> {
  return by.signedCall(`POST /api/v1/jobs/:id/${what}`, body, { id });
}

const shown = (market: Market, id: string) =>
  market.call<Job>("GET /api/v1/jobs/:id", { params: { id } });

/** Makes a worker do the jobs that it is offered. @returns the status of the given jobs after that */
async function doOffered(by: Market, ids: readonly string[]): Promise<readonly string[]> {
  const query = { worker: by.address };
  for (const { id } of await by.call<readonly Job[]>("GET /api/v1/jobs/available", { query })) {
    const { fence } = await act<Claimed>(by, "claim", id);
    await act(by, "complete", id, { fence, ...done });
  }
  return Promise.all(ids.map(async (id) => (await shown(by, id)).status));
}

async function createFixture() {
  const members = cluster.nodes.map(({ url }) => url);
  const open = (byte: string) =>
    openMarket({ members, signer: `0x${byte.repeat(32)}`, contract: null });
  const [ann, bob, creator] = [await open("a1"), await open("b0"), await open("c1")];
  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
  const account = createAccount(`0x${"c1".repeat(32)}`, rpc);
  const { jobBook: book } = computeJobAddresses(creator.contract);
  await fundOnDevelopmentChain(account, rpc);
  const source = { address: book, events: bookEvents, startBlock: 0 };
  await creator.call("PUT /api/v1/events/sources/:name", {
    params: { name: "jobbook" },
    body: source,
  });

  /** @param seconds the time until each job's deadline */
  async function post(seconds: readonly number[]): Promise<readonly string[]> {
    const { timestamp } = (await rpc.call("eth_getBlockByNumber", ["latest", false])) as {
      readonly timestamp: string;
    };
    const jobs = seconds.map((duration) => ({
      kind: "wasm",
      module: `bafkrei${"a".repeat(52)}`,
      reviewSeconds: 60,
      requirements: { cpu: 1, memoryMb: 1 },
      deadline: Number(timestamp) + duration,
    }));
    const ids: string[] = [];
    for (const { deadline, reviewSeconds, ...rest } of jobs) {
      const text = sortedJson({ deadline, reviewSeconds, ...rest });
      const descriptionHash = Hash.keccak256(Hex.fromString(text));
      const terms = { reward: 7n * 10n ** 12n, deadline, reviewSeconds, inputCid: "" };
      ids.push(await fundJob(account, book, { ...terms, descriptionHash }));
    }
    for (const [at, id] of ids.entries()) {
      await waitUntilKnown(creator, id);
      const request = { params: { id }, body: jobs[at] };
      await creator.call("POST /api/v1/jobs/:id/description", request);
    }
    return ids;
  }

  return {
    ann,
    bob,
    creator,
    post,
    /** @returns the account that was paid */
    settle: async (id: string) =>
      (await settleJob({ market: creator, account, rpc, book }, id)).paid,
    chain: {
      call: rpc.call,
      balanceOfBook: async () =>
        BigInt((await rpc.call("eth_getBalance", [book, "latest"])) as string),
    },
  };
}
