/**
 * Clients of the job market: creators, which may never confirm a finished job, and workers, which may vanish and come
 * back too late.
 */
import { createHash } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { CallError, createClient, type ServiceClient } from "../../../../node/client/index.ts";
import type { jobs } from "../../../../node/src/optional/jobs/index.ts";
import type { Job } from "../../../../node/src/optional/jobs/schema.ts";
import type { StoreClientOptions } from "../../../lab/chaos/clients/storeClients.ts";
import type { JobEvidence } from "../../../lab/chaos/judge/findings.ts";
import type { NodeUnderTest } from "../../../lab/clusterUnderTest.ts";
import { pollUntil } from "../../../lib/wait.ts";
import { type Market, openMarket } from "../worker/market.ts";
import { findOverdueJobs, type JobClaim, type JobHistory, toJobEvidence } from "./jobHistory.ts";
import { readJobRecords } from "./jobRecords.ts";

export type JobClients = {
  /** Resolves once the clients have stopped and the cluster has processed all overdue jobs. */
  settled(): Promise<JobEvidence>;
};

type Client = StoreClientOptions & {
  readonly market: Market;
  readonly call: ServiceClient<typeof jobs>["call"];
  readonly reported: {
    readonly [Name in keyof Omit<JobHistory, "books">]: JobHistory[Name][number][];
  };
};

type JobEnding = JobHistory["endings"][number];

const [creatorCount, workerCount] = [3, 4];
/**
 * How much slower these clients run than the other clients, because each operation needs a signature that the cluster
 * verifies.
 */
const slowdownFactor = 10;
/** The cluster checks for overdue jobs at least once a minute. */
const settleMs = 75_000;
const capabilities = { cpu: 64, memoryMb: 65_536, docker: false, wasm: true };
const jobSpec = {
  kind: "wasm",
  module: `bafkrei${"a".repeat(52)}`,
  requirements: { cpu: 1, memoryMb: 1 },
};

/** @param recordHolders the members, at which the final records are read */
export function startJobClients(
  options: StoreClientOptions,
  recordHolders: readonly NodeUnderTest[],
): JobClients {
  const { nodes, random } = options;
  const reported: Client["reported"] = { created: [], claims: [], submissions: [], endings: [] };
  const members = nodes.map(({ url }) => url);
  const roles = [...Array(creatorCount).fill(runCreator), ...Array(workerCount).fill(runWorker)];
  const clients = roles.map(async (role: (client: Client) => Promise<void>, nth) => {
    const privateKey = `0x${createHash("sha256").update(`chaos ${nth}`).digest("hex")}`;
    const market = await openMarket({ members, signer: privateKey, contract: null });
    const { call } = createClient({ members }).service<typeof jobs>();
    await role({ ...options, random: random.fork(nth), market, call, reported });
  });
  return {
    async settled() {
      await Promise.all(clients);
      let books = await readJobRecords(recordHolders);
      await pollUntil(async () => {
        if (!("unseen" in books) && findOverdueJobs(books).length === 0) return true;
        books = await readJobRecords(recordHolders);
        return false;
      }, settleMs);
      return toJobEvidence({ ...reported, books });
    },
  };
}

/**
 * Repeats `step` until the client is stopped. Failed calls are ignored: a rejected call came too late, and a call
 * without a response has an unknown effect.
 */
async function repeat(
  { random, pauseMs, signal }: Client,
  step: () => Promise<void>,
): Promise<void> {
  while (!signal.aborted) {
    await step().catch((error: unknown) => {
      if (!(error instanceof CallError)) throw error;
    });
    const ms = pauseMs * slowdownFactor * 2 * random.float();
    await delay(ms, undefined, { signal }).catch(() => undefined);
  }
}

async function runCreator(client: Client): Promise<void> {
  const { random, market, call, reported } = client;
  const createdJobIds: string[] = [];
  const recordEnding = ({ id, status }: JobEnding) => void reported.endings.push({ id, status });
  await repeat(client, async () => {
    if (random.chance(0.5)) {
      const deadline = Math.floor(Date.now() / 1_000) + random.integer(5, 60);
      const reviewSeconds = random.integer(1, 5);
      const body = { ...jobSpec, deadline, reviewSeconds };
      const { id } = await market.signedCall<Job>("POST /api/v1/jobs", body);
      createdJobIds.push(id);
      reported.created.push({ id, creator: market.address });
    } else if (random.chance(0.1) && createdJobIds.length > 0) {
      recordEnding(
        await market.signedCall<Job>(
          "POST /api/v1/jobs/:id/cancel",
          {},
          { id: random.pick(createdJobIds) },
        ),
      );
    } else {
      const query = { creator: market.address, status: "submitted" } as const;
      const [job] = await call("GET /api/v1/jobs", { query });
      // The creator never reviews some of its jobs.
      if (job === undefined || job.number % 4 === 0) return;
      const [body, params] = [{ quality: random.integer(0, 100) }, { id: job.id }];
      if (random.chance(0.8)) {
        recordEnding(await market.signedCall<Job>("POST /api/v1/jobs/:id/confirm", body, params));
        return;
      }
      await market.signedCall("POST /api/v1/jobs/:id/dispute", body, params);
      const outcome = random.chance(0.5)
        ? ({ outcome: "confirmed" } as const)
        : ({ outcome: "refunded", reason: "it is rubbish" } as const);
      recordEnding(await call("POST /api/v1/jobs/:id/arbitrate", { params, body: outcome }));
    }
  });
}

async function runWorker(client: Client): Promise<void> {
  const { random, market, call, reported, nowNs } = client;
  /** Claims that the worker has abandoned. */
  const abandoned: JobClaim[] = [];
  const callJob = <Result>(action: string, id: string, body: object = {}) =>
    market.signedCall<Result>(`POST /api/v1/jobs/:id/${action}`, body, { id });

  async function submit({ job, fence }: JobClaim): Promise<void> {
    const invoked = nowNs();
    await callJob("complete", job, { fence, result: [], exitCode: 0 });
    reported.submissions.push({ job, fence, invoked, returned: nowNs() });
  }

  await market.signedCall("POST /api/v1/workers/register", { capabilities }).catch(() => undefined);
  await repeat(client, async () => {
    if (random.chance(0.2))
      await market.signedCall("POST /api/v1/workers/register", { capabilities });
    if (random.chance(0.3) && abandoned.length > 0) return submit(random.pick(abandoned));
    const query = { worker: market.address, limit: 5 };
    const available = await call("GET /api/v1/jobs/available", { query });
    if (available.length === 0) return;
    const { id } = random.pick(available);
    const invoked = nowNs();
    const { fence } = await callJob<{ readonly fence: number }>("claim", id);
    const claim = { job: id, fence, invoked, returned: nowNs() };
    reported.claims.push(claim);
    if (random.chance(0.8)) await callJob("heartbeat", id, { fence, state: "running" });
    const roll = random.float();
    if (roll < 0.7) return submit(claim);
    // A result must be rejected after the worker has failed or released the job, or has missed its heartbeats.
    abandoned.push(claim);
    if (roll < 0.8) await callJob("fail", id, { fence, error: "out of luck" });
    else if (roll < 0.9) await callJob("release", id, { fence });
  });
}
