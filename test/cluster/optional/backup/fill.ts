/** Gives a cluster every kind of state. */
import { randomBytes } from "node:crypto";
import { expect } from "vitest";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { signerAddress } from "../../../../node/src/services/signed.ts";
import type { Cluster } from "../../../../scripts/local/clusterType.ts";
import { findJobAddresses } from "../../../../scripts/optional/contracts/jobBook.ts";
import { main as governanceCommand } from "../../../../scripts/optional/governance/main.ts";
import { createMarketClient } from "../../../support/optional/market.ts";
import { patienceMs } from "../../../support/patience.ts";
import { base64, type Client } from "./client.ts";

const [creator = "", worker = "", device = ""] = ["c1", "a1", "d1"].map(
  (byte) => `0x${byte.repeat(32)}`,
);
export const addresses = {
  creator: signerAddress(creator),
  worker: signerAddress(worker),
  device: signerAddress(device),
};
export const passwords = { root: "root's password", ann: "ann's password" };
export const [longLease, shortLease] = ["77", "88"];
export const reward = 10n ** 17n;

const capabilities = { cpu: 2, memoryMb: 2_048, docker: false, wasm: true };
const job = {
  kind: "wasm",
  module: `bafkrei${"a".repeat(52)}`,
  requirements: { cpu: 1, memoryMb: 64 },
  deadline: Math.floor(Date.now() / 1_000) + 86_400,
};

export async function openMarket(cluster: Cluster, url: string, client: Client) {
  const { rpcUrl, deployment } = cluster;
  const rpc = createRpcEndpoint(rpcUrl, 0, patienceMs);
  const { jobBook } = await findJobAddresses(rpc, deployment.contract);
  const { contract } = deployment;
  const { say, fund } = createMarketClient({ url, rpcUrl, jobBook, chainId: 31_337, contract });

  async function submit(id: string): Promise<void> {
    const { fence } = await say<{ fence: number }>(worker, `POST /api/v1/jobs/${id}/claim`);
    await say(worker, `POST /api/v1/jobs/${id}/log`, { fence, offset: 0, text: "working" });
    const result = { fence, result: [], exitCode: 0, output: `the output of ${id}` };
    await say(worker, `POST /api/v1/jobs/${id}/complete`, result);
  }

  const register = () => say(worker, "POST /api/v1/workers/register", { capabilities });
  return {
    say,
    submit,
    register,
    /** Funds a job, and has it done and confirmed. Each call uses the same terms. @returns its id */
    async runPaidJob(): Promise<string> {
      const id = await fund(creator, job, reward);
      await expect.poll(() => client.call(`GET /api/v1/jobs/${id}`)).toMatchObject({ kind: null });
      await client.call(`POST /api/v1/jobs/${id}/description`, job);
      await register();
      await submit(id);
      await say(creator, `POST /api/v1/jobs/${id}/confirm`, { quality: 95 });
      return id;
    },
  };
}

/** Makes the jobs c1 (confirmed), j2 (submitted), j3 (disputed), j4 (cancelled), j5 (paused), j6 and j7 (open). */
export async function fillMarket(market: Awaited<ReturnType<typeof openMarket>>, client: Client) {
  const { say, submit } = market;
  const post = async (changes: object = {}) =>
    (await say<{ id: string }>(creator, "POST /api/v1/jobs", { ...job, ...changes })).id;
  await say(device, "POST /api/v1/workers/register", { capabilities, whenIdle: true });
  await market.runPaidJob();
  await client.call(`POST /api/v1/workers/${addresses.worker}/verify`);
  await submit(await post());
  await submit(await post());
  await say(creator, "POST /api/v1/jobs/j3/dispute", { reason: "it is wrong" });
  const tooLarge = { requirements: { cpu: 64, memoryMb: 64 } };
  await say(creator, `POST /api/v1/jobs/${await post(tooLarge)}/cancel`);
  await say(creator, `PATCH /api/v1/jobs/${await post(tooLarge)}`, { paused: true });
  await post(tooLarge);
  await post({ after: ["c1", "j2"] });
  const { deadline: _deadline, ...scheduled } = job;
  await say(creator, "PUT /api/v1/schedules/sample", { when: "0 3 29 2 *", job: scheduled });
  await client.call("PUT /api/v1/placement", { containers: "pareto" });
}

/** @returns the id of a proposal that the members list */
export async function stakeAndPropose(cluster: Cluster, client: Client): Promise<string> {
  const at = ["--data-dir", cluster.layout.dataDir, "--yes"];
  await governanceCommand(["stake", "200000", ...at]);
  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
  await rpc.call("evm_increaseTime", [1]);
  await rpc.call("evm_mine", []);
  const { document } = await governanceCommand(["propose", "REPUTATION_FIRST=400", ...at]);
  const { id } = document as { readonly id: string };
  await expect
    .poll(() => client.call("GET /api/v1/governance/stats"))
    .toMatchObject({ stakers: 1, proposals: 1 });
  return id;
}

/** @returns the CID of an uploaded file */
export async function fillServices({ call }: Client): Promise<string> {
  await call("PUT /flags/sample", { on: true, percent: 30 });
  const source = { address: addresses.creator, events: ["event Paid(uint256 amount)"] };
  await call("PUT /api/v1/events/sources/shop", source);
  await call("POST /api/v1/deployments", { name: "sample", image: `sha256:${"1".repeat(64)}` });
  const { cid } = await call<{ cid: string }>("POST /api/v1/content", randomBytes(600_000));
  return cid;
}

export async function fillStore({ etcd }: Client): Promise<void> {
  const put = (key: string, value: string, lease?: string) =>
    etcd("kv/put", { key: base64(key), value: base64(value), lease });
  // A key keeps its mod revision only if the new cluster has not used that revision itself.
  for (let round = 0; round < 10; round += 1)
    await Promise.all(Array.from({ length: 20 }, () => put("app/busy", "")));
  for (const value of ["first", "second", "third"]) await put("app/versions", value);
  await put("app/large", randomBytes(500_000).toString("hex"));
  await put("app/deleted", "");
  await etcd("kv/deleterange", { key: base64("app/deleted") });
  await etcd("lease/grant", { ID: longLease, TTL: 3_600 });
  for (const key of ["app/leased/1", "app/leased/2"]) await put(key, "held", longLease);
}

export async function turnPermissionsOn({ etcd }: Client): Promise<void> {
  for (const [name, password] of Object.entries(passwords)) {
    await etcd("auth/user/add", { name, password });
    await etcd("auth/role/add", { name });
    await etcd("auth/user/grant", { user: name, role: name });
  }
  const perm = { permType: "READ", key: base64("app/"), range_end: base64("app0") };
  await etcd("auth/role/grant", { name: "ann", perm });
  await etcd("auth/enable");
}
