/** Lamda: a registry of GPU providers, jobs that are paid on one chain, and reputations on another. */
import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import { expect } from "vitest";
import { decodeResult } from "../../../../node/src/lib/abiDecoding.ts";
import { developmentAccount } from "../../../../scripts/contracts/outbox.ts";
import { currentBuild } from "../../../../scripts/optional/contracts/builds/build.ts";
import { jobBookAbi } from "../../../../scripts/optional/contracts/jobBook.abi.ts";
import { reputationBookAbi } from "../../../../scripts/optional/contracts/reputationBook.abi.ts";
import { reputationBookCreation } from "../../../../scripts/optional/contracts/reputationBook.ts";
import {
  call,
  chain,
  expectEventually,
  getUrl,
  having,
  here,
  type Json,
  leader,
  pluck,
  read,
  readAtEach,
  readNodeLog,
  reputationBook,
  secondChain,
  sendRequest,
  sendSigned,
  signed,
  soon,
  there,
  third,
} from "./fixture.ts";
import { replayAgent } from "./lamdaAgent.ts";
import { late, once, type Row, row } from "./row.ts";
import {
  cid,
  creator,
  doneJob,
  ether,
  expectMirrored,
  newJob,
  newWorker,
  paidJob,
  registerOnChain,
  requireDatabase,
  runDoctor,
  silentWorker,
  upload,
} from "./scenarios.ts";
import { getAdapterClient, unchangedWorker } from "./unchanged.ts";

/** The cluster writes nothing there before its wallet has coins. */
const openBook = once(async () => {
  const fetchWallet = async () => (await call("POST /api/v1/reputation/wallet")).wallet;
  await soon(fetchWallet).not.toBeNull();
  const terms = { chainId: 4_242, owner: developmentAccount, writer: await fetchWallet() };
  // Without the salt, which is for the factory.
  const data = Hex.slice(reputationBookCreation(terms, currentBuild).data, 32);
  await secondChain.rpc("eth_sendTransaction", [{ from: developmentAccount, data }]);
  await soon(() => secondChain.rpc("eth_getCode", [reputationBook, "latest"])).not.toBe("0x");
  await secondChain.rpc("anvil_setBalance", [terms.writer, Hex.fromNumber(ether)]);
});

async function readReputation(worker: string) {
  const getter = AbiFunction.fromAbi(reputationBookAbi, "reputationOf");
  const request = { to: reputationBook, data: AbiFunction.encodeData(getter, [worker as Hex.Hex]) };
  return decodeResult(getter, await secondChain.rpc("eth_call", [request, "latest"]));
}

const query = (what: string, body: object): Promise<Json> =>
  call(`POST /api/${what}/query`, body, { at: there });

export const lamda: readonly Row[] = [
  row("L1", "a provider that registers on the chain is listed", async () => {
    await openBook();
    const { address } = await registerOnChain("A100", 40_960);
    expect(await read("/api/nodes")).toEqual(having({ address, gpuModel: "A100", vram: 40 }));
  }),
  row(
    "L2",
    "a job that is funded on the chain is offered to a provider, with its input",
    async () => {
      const { id, offered, inputCid } = await paidJob();
      expect(offered).toEqual(having({ id, inputs: [inputCid], reward: `${ether}` }));
    },
  ),
  row("L3", "a confirmed job is counted in the reputation contract on a second chain", async () => {
    const [{ address }] = [await paidJob(), await openBook()];
    await soon(() => readReputation(address)).toMatchObject({ score: 520, jobsCompleted: 1n });
  }),
  row("L4", "each member is a gateway to the same data", async () => {
    const { id } = await paidJob();
    expect(await readAtEach(`/api/jobs/${id}`)).toMatchObject(
      Array(3).fill({ status: "confirmed" }),
    );
  }),
  row("L5", "the PostgreSQL tables and rows are created automatically", async () => {
    const { id, address } = await paidJob();
    await expectMirrored("jobs", id, { worker: address, reward: `${ether}` });
  }),
  row(
    "L6",
    "Lamda's agent registers, gets a job over NATS, and reports its result",
    // The book has to be the first contract of the account that funds the agent.
    () => openBook().then(replayAgent),
  ),
  row("L7", "jobs and reputation can be on different chains", async () => {
    const [{ address }] = [await doneJob(), await openBook()];
    await soon(() => readReputation(address)).toMatchObject({ jobsCompleted: 1n, jobsFailed: 1n });
    const { id } = (await read("/status")).chain;
    expect(Number(await secondChain.rpc("eth_chainId", []))).not.toBe(id);
  }),
  row("L8", "the contract pays the provider when it is given a proof", async () => {
    expect((await paidJob()).earned).toBe(ether);
  }),
  row("L9", "files have IPFS CIDs, and any member serves them", async () => {
    const name = await upload("hello\n");
    expect(name).toBe("bafkreicysg23kiwv34eg2d7qweipxwosdo2py4ldv42nbauguluen5v6am");
    expect(await read(`/ipfs/${name}`)).toBe("hello\n");
  }),
  row("L10", "Lamda's environment variables work, or a warning names the replacement", async () => {
    expect(readNodeLog(third)).toContain("NATS_URL: ignored; ");
  }),
  row("L11", "services can be disabled individually", async () => {
    expect(await sendRequest("GET /flags")).toMatchObject({ status: 404 });
    const { services } = await read("/health?verbose");
    expect([services.includes("jobs"), services.includes("flags")]).toEqual([true, false]);
  }),
  row(
    "L14",
    "/api/nodes finds providers by GPU model, GPU memory in GB, and reputation",
    async () => {
      const { address } = await newWorker({ gpu_model: "RTX 4090", vram_mb: 24_576 });
      const filter = { gpuModel: "RTX 4090", minVram: 24, minReputation: 500, limit: 5, offset: 0 };
      expect(await query("nodes", filter)).toMatchObject([{ address, vram: 24 }]);
      for (const more of [{ minVram: 25 }, { minReputation: 501 }, { offset: 1 }]) {
        expect(await query("nodes", { ...filter, ...more })).toEqual([]);
      }
      expect(await read(`/api/nodes/${address}`)).toMatchObject({ address, isOnline: true });
      expect(await sendRequest(`GET /api/nodes/${creator.address}`)).toMatchObject({ status: 404 });
    },
  ),
  row("L15", "/api/jobs finds jobs by renter, provider and status", async () => {
    const { id, address } = await doneJob();
    const filter = { renter: creator.address, provider: address, status: "completed" };
    expect(await query("jobs", { ...filter, limit: 5, offset: 0 })).toMatchObject([{ id }]);
    expect(await query("jobs", { ...filter, renter: address })).toEqual([]);
    const client = await getAdapterClient("creator");
    expect(await client.call("POST /api/jobs/query", filter)).toEqual(having({ id }));
    expect(await pluck("/api/jobs", "id")).toContain(id);
  }),
  row(
    "L16",
    "PUT status changes a job's status, for authorized callers only",
    async () => {
      const worker = await newWorker();
      const id = await newJob(worker);
      const route = `PUT /api/jobs/${id}/status`;
      const { fence } = await sendSigned(worker.key, route, { status: "preparing" });
      const fetchStatus = async (body: object) =>
        (await sendRequest(route, signed(worker.key, route, body))).status;
      expect(await fetchStatus({ status: "paused" })).toBe(403);
      expect(await fetchStatus({ status: "running", fence: fence + 1 })).toBe(409);
      expect(await fetchStatus({ status: "flying" })).toBe(409);
      expect(await call(route, { status: "expired" })).toMatchObject({ status: "preparing" });
      for (const [{ key }, body, status] of [
        [worker, { status: "running", fence }, "running"],
        [creator, { status: "paused" }, "paused"],
        [creator, { status: "running" }, "running"],
        [worker, { status: "completed", fence, result: [cid], exit_code: 0 }, "submitted"],
        [creator, { status: "confirmed", quality: 80 }, "confirmed"],
      ] as const) {
        await sendSigned(key, route, body);
        expect(await read(`/api/jobs/${id}`)).toMatchObject({ status });
      }
    },
    async () => {
      const [owner, provider] = [await getAdapterClient("creator"), await unchangedWorker()];
      const { id } = await owner.call("POST /api/v1/jobs", { asset_cid: cid });
      for (const [client, body, status] of [
        [provider, { status: "running" }, "running"],
        [owner, { status: "paused" }, "paused"],
        [owner, { status: "running" }, "running"],
        [provider, { status: "completed", result_cid: cid }, "submitted"],
        [owner, { status: "confirmed", quality_score: 80 }, "confirmed"],
      ] as const) {
        await client.call(`PUT /api/jobs/${id}/status`, body);
        expect(await read(`/api/jobs/${id}`)).toMatchObject({ status });
      }
    },
  ),
  row("L17", "/api/reputation has the score, and the count of completed jobs", async () => {
    const { address } = await doneJob();
    const { reputation } = await read(`/api/reputation/${address}`);
    expect(reputation).toBeGreaterThan(500);
    expect(await read(`/api/reputation/${address}/jobs`)).toEqual({ address, count: 1 });
    expect(await read(`/api/reputation/${address}/jobs?limit=5`)).toHaveLength(2);
  }),
  row("L18", "registration, funding and payment appear on the chain in that order", async () => {
    const { id, address } = await paidJob();
    const events = () => pluck("/api/v1/events?source=jobbook&limit=4", "name");
    await soon(events).toEqual(["Claimed", "JobPaid", "JobCreated", "WorkerRegistered"]);
    expect((await read(`/api/nodes/${address}`)).totalEarnings).toEqual({
      [`0x${"0".repeat(40)}`]: `${ether}`,
    });
    expect(await pluck(`/api/v1/jobs/${id}/events`, "event")).toEqual([
      "funded",
      "described",
      "offered",
      "claimed",
      "completed",
      "confirmed",
    ]);
  }),
  row(
    "L19",
    "log lines name their component, and transactions are listed and counted",
    async () => {
      expect(readNodeLog(await leader())).toMatch(/^\{.*"part":"\w+"/m);
      const metrics = (await readAtEach("/metrics")).join("\n");
      expect(metrics).toMatch(/^dstack_cluster_chain_transactions_total\{.*outcome=.*\} [1-9]/m);
      const { hash } = (await read("/transactions")).find(
        ({ outcome }: Json) => outcome === "mined",
      );
      const { wallet: from } = (await read("/status")).node;
      expect(await chain().call("eth_getTransactionReceipt", [hash])).toMatchObject({
        from,
        status: "0x1",
      });
    },
  ),
  row("L20", "input is validated, and clients are rate-limited", async () => {
    const { status, answer } = await sendRequest("POST /api/nodes/query", { minVram: "much" });
    expect([status, answer.detail]).toEqual([400, expect.stringContaining("minVramMb")]);
    const burst = async () => {
      const responses = await Promise.all(
        Array.from({ length: 30 }, () => fetch(`${getUrl(third)}/status`)),
      );
      return responses.map((one) => `${one.status} ${one.headers.get("retry-after")}`);
    };
    await soon(burst).toContain("429 1");
  }),
  row("L21", "members read the contract with the generated bindings", async () => {
    const { events } = await read("/api/v1/events/sources/jobbook", here);
    const names = jobBookAbi.flatMap((item) => (item.type === "event" ? item.name : []));
    expect(events.map((text: string) => /event (\w+)/.exec(text)?.[1]).sort()).toEqual(
      names.sort(),
    );
  }),
  row("L22", "doctor checks the chain and the database", async () => {
    const checks = ["contract", "database"].map((check) => ({ check, result: "well" }));
    expect(await runDoctor(requireDatabase().url)).toEqual(having(...checks));
  }),
  row(
    "L23",
    "a provider without heartbeats goes offline, and leaves the list of active providers",
    late(async () => {
      const { address } = await silentWorker();
      const offline = {
        gpuModel: "T4",
        vram: 16,
        isOnline: false,
        lastSeen: expect.stringMatching(/Z$/),
      };
      await expectEventually(`/api/nodes/${address}`, offline);
      expect(await pluck("/api/nodes", "address")).not.toContain(address);
      expect(await pluck("/api/nodes?online_only=false", "address")).toContain(address);
    }),
  ),
];
