/** VeriFrame: workers, jobs and an index of contracts' events. Its clients write snake_case. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as Hex from "ox/Hex";
import { expect } from "vitest";
import { readRecord } from "../../../../scripts/clusterAccess/record.ts";
import { runExample } from "../../../support/example.ts";
import { readPage } from "../../../support/manual.ts";
import {
  call,
  chain,
  cluster,
  expectEventually,
  having,
  type Json,
  leader,
  logDir,
  pluck,
  read,
  readNodeLog,
  sendRequest,
  sendSigned,
  signed,
  soon,
  third,
} from "./fixture.ts";
import { checkListOrders } from "./listOrders.ts";
import { late, once, type Row, row } from "./row.ts";
import {
  cid,
  complete,
  creator,
  description,
  doneJob,
  ether,
  expectMirrored,
  jobBook,
  listen,
  newJob,
  newKey,
  newWorker,
  outage,
  paidJob,
  requireDatabase,
} from "./scenarios.ts";
import { getAdapterClient, renderedJob, unchangedWorker } from "./unchanged.ts";
import {
  checkAbandonedPost,
  checkInterruptedPost,
  checkPages,
  checkPayment,
  checkPolls,
} from "./veriframePrograms.ts";

const [workers, jobs, events] = ["/api/v1/workers", "/api/v1/jobs", "/api/v1/events"];

const funding = once(async (): Promise<Json> => {
  await paidJob();
  return (await read(`${events}?source=jobbook&name=JobCreated`))[0];
});

export const veriframe: readonly Row[] = [
  row("V1", "a worker registers, is verified, and earns a reputation", async () => {
    const { address } = await doneJob();
    expect(await pluck(`${workers}/${address}/reputation-history`, "reason")).toEqual([
      "registered",
      "verified",
      "failed",
      "confirmed",
    ]);
  }),
  row("V2", "a job is created, assigned, completed and confirmed", async () => {
    const { id } = await doneJob();
    expect(await pluck(`${jobs}/${id}/events`, "to")).toEqual([
      "open",
      "assigned",
      "preparing",
      "submitted",
      "confirmed",
    ]);
  }),
  row("V3", "any contract's events are indexed from a start block", async () => {
    const { address } = await paidJob();
    const { events: all, address: book } = await read(`${events}/sources/jobbook`);
    await call(`PUT ${events}/sources/mine`, { address: book, events: all, start_block: 0 });
    await expectEventually(`${events}?source=mine&name=WorkerRegistered&limit=1`, [
      { args: { worker: address } },
    ]);
    await call(`DELETE ${events}/sources/mine`);
  }),
  row("V4", "WebSockets stream changes to workers and jobs", async () => {
    const [workerMessages, jobMessages] = [
      await listen(`${workers}/live`),
      await listen(`${jobs}/live`),
    ];
    const worker = await newWorker();
    const id = await newJob(worker);
    const changes = (messages: readonly Json[]) => messages.flatMap((one) => one.changes ?? []);
    await soon(() => changes(workerMessages)).toEqual(having({ id: worker.address }));
    await soon(() => changes(jobMessages)).toEqual(having({ id: `${id}/000001` }));
  }),
  row(
    "V5",
    "an emptied PostgreSQL database is filled again",
    late(async () => {
      const [{ id: old }, { id }] = [await doneJob(), await outage()];
      await expectMirrored("jobs", old, { status: "confirmed" });
      await expectMirrored("jobs", id, { status: "open" });
    }),
  ),
  row("V7", "OpenAPI describes VeriFrame's routes", async () => {
    const { paths } = await read("/openapi.json");
    expect(Object.keys(paths)).toEqual(expect.arrayContaining([workers, jobs, events]));
  }),
  row("V8", "workers are filtered by verified_only, active_only and min_reputation", async () => {
    const [{ address, key }, other] = [await doneJob(), await newWorker()];
    await sendSigned(key, `POST ${workers}/heartbeat`, { free: false });
    const found = (query: string) => pluck(`${workers}?${query}`, "address");
    expect(await found("verified_only=true&active_only=true&skip=0&limit=9")).toEqual([address]);
    expect(await found("min_reputation=500")).toContain(other.address);
    expect(await found("min_reputation=501")).not.toContain(other.address);
  }),
  row("V9", "one worker is shown, with its jobs", async () => {
    const { address, id } = await doneJob();
    expect(await read(`${workers}/${address}`)).toMatchObject({ address, verified: true });
    expect(await pluck(`${workers}/${address}/jobs`, "id")).toContain(id);
    expect(await pluck(`${workers}/${address}/jobs?status=completed`, "id")).toEqual([id]);
  }),
  row(
    "V10",
    "a worker registers with VeriFrame's field names, as VeriFrame's guide describes",
    async () => {
      const { address } = await newWorker({ memory_mb: 777 });
      expect(await read(`${workers}/${address}`)).toMatchObject({
        capabilities: { memoryMb: 777 },
      });
      const printed = await runExample(
        readPage("docs/optional/jobs.md"),
        readRecord(cluster.layout.record)?.basePort ?? 0,
      );
      expect(printed).toMatch(/^200 \{.*address: '0x/s);
    },
    async () => {
      const { address, ask, call } = await unchangedWorker();
      expect(await read(`${workers}/${address}`)).toMatchObject({
        capabilities: { cpu: 8, memoryMb: 16_384, gpuModel: "RTX 3080" },
        contact: "bob@example.org",
      });
      expect(await call(`GET ${workers}/`)).toEqual(having({ id: address, jobs_failed: 0 }));
      expect(await ask(`POST ${workers}/register`, { address: creator.address })).toMatchObject({
        status: 403,
      });
    },
  ),
  row("V11", "a worker's reputation history adds up to its reputation", async () => {
    const path = `${workers}/${(await doneJob()).address}`;
    expect(await pluck(`${path}/reputation-history?skip=1&limit=1`, "reason")).toEqual([
      "verified",
    ]);
    const deltas = await pluck(`${path}/reputation-history`, "delta");
    expect(await read(path)).toMatchObject({
      reputation: deltas.reduce((sum, one) => sum + one),
    });
  }),
  row("V12", "workers are counted", async () => {
    await doneJob();
    const { length } = await read(workers);
    expect(await read(`${workers}/stats/overview`)).toMatchObject({
      workers: length,
      verified: 1,
    });
  }),
  row(
    "V13",
    "jobs are filtered by status, creator, worker, min_reward and min_reputation, and lists are sorted",
    async () => {
      const [{ id, address }, paid] = [await doneJob(), await paidJob()];
      const found = (query: string) => pluck(`${jobs}?${query}`, "id");
      expect(await found(`status=completed&creator=${creator.address}&worker=${address}`)).toEqual([
        id,
      ]);
      const theirs = `creator_address=${creator.address}&worker_address=${address}`;
      expect(await found(`${theirs}&min_reputation_required=123`)).toEqual([id]);
      expect(await sendRequest(`GET ${jobs}?${theirs}&worker=${address}`)).toMatchObject({
        status: 400,
      });
      expect(await found("min_reward=1")).toEqual([paid.id]);
      expect([await found("min_reputation=123"), await found("min_reputation=124")]).toEqual([
        [id],
        [],
      ]);
    },
    checkListOrders,
  ),
  row(
    "V14",
    "a worker is shown the jobs that it can run",
    async () => {
      const worker = await newWorker();
      const fits = await newJob(worker);
      const tooLarge = await newJob(worker, { requirements: { cpu: 64, memory_mb: 64 } });
      expect(await pluck(`${jobs}/available?worker=${worker.address}`, "id")).toEqual([fits]);
      expect(await read(`${jobs}/available?worker_address=${worker.address}&skip=1`)).toEqual([]);
      expect(await pluck(`${jobs}/available`, "id")).toContain(tooLarge);
    },
    late(checkPolls),
  ),
  row(
    "V15",
    "a single job can be fetched, and all jobs are counted",
    async () => {
      const { id } = await doneJob();
      expect(await read(`${jobs}/${id}`)).toMatchObject({ id, status: "confirmed" });
      expect(await pluck(`${jobs}/${id}/events?skip=1&limit=1`, "to")).toEqual(["assigned"]);
      expect(await read(`${jobs}/stats/overview`)).toMatchObject({
        jobs: (await read(jobs)).length,
      });
    },
    late(checkPages),
  ),
  row(
    "V16",
    "a job is created with VeriFrame's field names",
    async () => {
      const id = await newJob(newKey(), { review_seconds: 77, min_reputation: 7 });
      expect(await read(`${jobs}/${id}`)).toMatchObject({ reviewSeconds: 77, minReputation: 7 });
    },
    late(async () => {
      const [{ id, wanted, reward }, { ask }] = [
        await renderedJob(),
        await getAdapterClient("creator"),
      ];
      expect(await read(`${jobs}/${id}`)).toMatchObject({
        inputs: [cid],
        reward: `${reward}`,
        deadline: description.deadline,
        minReputation: 400,
        requirements: { gpuModel: "RTX 3080" },
      });
      for (const [more, code] of [
        [{}, "job.exists"],
        [{ chain_job_id: 2, reward_amount: `${ether}` }, "budget.spent"],
        [{ chain_job_id: 2, reward_amount: 1 }, "funding.refused"],
        [{ chain_job_id: 2, required_capabilities: '{"quantum": true}' }, "request.invalid"],
      ] as const) {
        const { answer } = await ask(`POST ${jobs}`, {
          ...wanted,
          reward_amount: `${reward}`,
          ...more,
        });
        expect(answer).toMatchObject({ code });
      }
    }),
    late(checkInterruptedPost),
    late(checkAbandonedPost),
  ),
  row(
    "V17",
    "only a job's creator can assign it",
    async () => {
      const worker = await newWorker();
      const id = await newJob(worker);
      const [route, body] = [`POST ${jobs}/${id}/assign`, { worker: worker.address }];
      expect(await sendRequest(route, signed(worker.key, route, body))).toMatchObject({
        status: 403,
      });
      await sendSigned(creator.key, route, body);
      expect(await read(`${jobs}/${id}`)).toMatchObject({ status: "assigned", ...body });
    },
    late(async () => {
      const [{ assigned }, { address }] = [await renderedJob(), await unchangedWorker()];
      expect(assigned.answer).toMatchObject({ status: "assigned", worker_address: address });
      expect(assigned.there).toMatchObject({ status: "running", worker: address });
    }),
  ),
  row(
    "V18",
    "the assigned worker completes a job with a result",
    async () => {
      const worker = await newWorker();
      const id = await newJob(worker);
      await complete(worker, id);
      expect(await read(`${jobs}/${id}`)).toMatchObject({ status: "submitted", result: [cid] });
    },
    late(async () => {
      const { id, completed } = await renderedJob();
      expect(completed.answer).toMatchObject({ status: "completed", full_result_cid: cid });
      // Only the creator's score counts.
      expect(completed.there).toMatchObject({ status: "submitted", quality: null });
      // It settles once more before it ends.
      await (await unchangedWorker()).close();
      const paid = { status: "confirmed", quality: 90, chain: { closedIn: expect.any(String) } };
      await expectEventually(`${jobs}/${id}`, paid);
    }),
  ),
  row("V19", "events are found by block and transaction, and counted", async () => {
    const { block, transaction, nth } = await funding();
    for (const path of [`blocks/${block}`, `transactions/${transaction}`]) {
      expect(await read(`${events}/${path}?source=jobbook`)).toMatchObject([{ nth }]);
    }
    const theirs = `${events}?event_name=JobCreated&contract_address=${jobBook()}`;
    expect(await read(`${theirs}&from_block=${block}&to_block=${block}`)).toMatchObject([{ nth }]);
    expect(await read(`${theirs}&to_block=${block - 1}`)).toEqual([]);
    await expectEventually(`${events}/unprocessed?skip=0&limit=50&event_name=JobCreated`, []);
    expect((await read(`${events}/summary/stats`)).sources.jobbook.total).toBeGreaterThanOrEqual(
      nth,
    );
  }),
  row("V20", "a worker has verification, statistics, hardware and contact", async () => {
    expect(await read(`${workers}/${(await doneJob()).address}`)).toMatchObject({
      verifiedBy: "operator",
      jobsCompleted: 1,
      jobsFailed: 1,
      capabilities: { cpu: 4 },
      contact: "ann@example.org",
    });
  }),
  row("V21", "a job has its id on the chain, CIDs, reward, deadline and quality", async () => {
    const { id, inputCid } = await paidJob();
    expect(await read(`${jobs}/${id}`)).toMatchObject({
      chain: { id: id.slice(1), inputCid },
      result: [cid],
      reward: `${ether}`,
      deadline: description.deadline,
      quality: 95,
    });
  }),
  row("V22", "an event has its raw data, and says whether it is processed", async () => {
    const { block, raw, processed } = await funding();
    const at = Hex.fromNumber(block);
    const filter = { address: jobBook(), fromBlock: at, toBlock: at };
    const [{ topics, data }] = (await chain().call("eth_getLogs", [filter])) as Json;
    expect([raw, processed]).toEqual([{ topics, data }, true]);
    await expectEventually(`${events}?processed=false`, []);
  }),
  row("V23", "VeriFrame's six events are listed under their original names", async () => {
    const { address: worker, id } = await doneJob();
    for (const [query, args] of [
      ["name=WorkerRegistered&source=cluster", { worker }],
      ["name=WorkerVerified", { worker }],
      ["name=JobCreated&source=cluster", { id }],
      ["name=JobAssigned", { id, worker }],
      ["name=JobCompleted", { id, result: cid }],
      ["name=ReputationUpdated", { worker, job: id }],
    ] as const) {
      expect(await pluck(`${events}?${query}`, "args"), query).toEqual(having(args));
    }
    const { call: asClient } = await getAdapterClient("worker");
    expect(await asClient(`GET ${events}/?event_name=WorkerRegistered`)).toEqual(
      having({ event_name: "WorkerRegistered", event_data: expect.stringContaining(worker) }),
    );
  }),
  row(
    "V24",
    "VeriFrame's environment variables work, or a warning names the replacement",
    async () => {
      expect(readNodeLog(third)).toMatch(/START_BLOCK: ignored; .*startBlock/);
    },
  ),
  row("V26", "/health reports on the database and the chain, and / lists the routes", async () => {
    requireDatabase();
    const parts = having({ part: "chain", ok: true }, { part: "database", ok: true });
    await soon(async () => read("/health?verbose", await leader())).toMatchObject({ parts });
    expect((await read("/")).endpoints).toEqual(having({ path: workers }));
  }),
  row(
    "V27",
    "a worker polls for a job, and runs it",
    async () => {
      const { id, offered } = await paidJob();
      expect(offered).toEqual(having({ id, status: "assigned" }));
    },
    late(checkPayment),
  ),
  row("V28", "logs go to the console, and to a file in LOG_DIR", async () => {
    const [first = ""] = readFileSync(join(logDir(), "node.log"), "utf8").split("\n");
    expect(first).toContain('"msg":"starting"');
    expect(readNodeLog(third)).toContain(first);
  }),
  row("V31", "rewards are held in escrow, also in tokens, and stakes are slashed", async () => {
    await paidJob();
    const coin = `0x${"0".repeat(40)}`;
    expect(await read(`${jobs}/stats/overview`)).toMatchObject({
      escrowed: { [coin]: "0" },
      paid: { [coin]: `${ether}` },
    });
  }),
];
