/**
 * Manages the workers that run jobs, with their capabilities and reputations. Each worker holds a lease, and gets no
 * jobs once it stops sending heartbeats.
 */

import { service, z } from "../../framework/service.ts";
import { changesOnly } from "../../framework/watchedTable.ts";
import { type ChainEvent, onEvents } from "../../services/events/handlers.ts";
import { areTimersLost, rowsPerRoundMax } from "../../services/restored.ts";
import { address, authenticateCall, signatureFields } from "../../services/signed.ts";
import { isWorkload } from "../../stateMachine/etcd/rights.ts";
import { recordCapacityUsage } from "../jobs/capacity.ts";
import { schedulePlanning } from "../jobs/planning.ts";
import { historyQuery, paginate } from "../jobs/views.ts";
import { updateReputation } from "../market/reputation.ts";
import {
  amount,
  capabilities,
  isProven,
  onChainRegistration,
  type Worker,
} from "../market/workers.ts";
import {
  declareReclaimers,
  deleteAfterMs,
  deleteWorker,
  hasJobs,
  isSilent,
  isUnused,
} from "./cleanup.ts";
import { type HandleHeartbeat, heartbeatBody, withDevices } from "./devices.ts";
import { count, page, type WorkerTables, workerTables } from "./tables.ts";
import { isOnline, leaseMs, toWorkerView, type WorkerView } from "./view.ts";

/**
 * How long a worker that registered on the chain is kept without a first heartbeat. It is limited because registering
 * costs almost nothing.
 */
const firstHeartbeatTimeoutMs = 86_400_000;
const open = true;
const operator = "operator";
const vramMb = count.default(0).describe("of the GPU's memory, in MB: 8192 for 8 GB");

const base = service("workers", workerTables);
declareReclaimers(base);

/**
 * Updates whether a worker is verified. An operator's verification is permanent, but verification by a quote lasts only
 * until the next heartbeat. So a workload stops being verified once it loses its certificate, is removed from the
 * contract's list, or stops sending heartbeats.
 */
function updateVerification(
  context: WorkerTables & { readonly caller: string | null },
  worker: Worker,
): Worker {
  const { address, verifiedBy } = worker;
  if (verifiedBy === operator) return worker;
  if (context.cluster.members.includes(address)) return markVerified(context, worker, "member");
  if (context.caller !== null && isWorkload(context.caller))
    return markVerified(context, worker, context.caller);
  return { ...worker, verified: false };
}

/** One timer is set for each active worker. */
const leaseTimer = base.timer("leave", z.object({ address }), (context) => {
  const worker = context.workers.get(context.input.address);
  if (worker === undefined) return;
  chooseBudget(context, worker);
  const remainingMs = leaseMs - context.servedMsSince(worker.lastSeenMs);
  if (remainingMs > 0) context.at(context.now + remainingMs, leaseTimer, context.input);
  else {
    const isVerified = worker.verifiedBy === operator;
    context.workers.set(worker.address, { ...worker, active: false, verified: isVerified });
    if (isUnused(context, worker))
      context.at(worker.lastSeenMs + deleteAfterMs, deleteTimer, context.input);
  }
});

base.restored((context) => {
  if (!areTimersLost(context.origin)) return [];
  let count = 0;
  for (const [id, worker] of context.workers.entries("", context.carried as string | undefined)) {
    if (worker.active) context.at(context.now + leaseMs, leaseTimer, { address: worker.address });
    count += 1;
    if (count < rowsPerRoundMax) continue;
    context.repeat(id);
    break;
  }
  return [];
});

/** Creating keys costs nothing, so workers that never did anything must not fill the store. */
const deleteTimer = base.timer("forget", z.object({ address }), (context) => {
  const worker = context.workers.get(context.input.address);
  if (worker !== undefined && isSilent(context, worker) && isUnused(context, worker))
    deleteWorker(context, worker.address);
});

/** Lets a registered worker go on while new ones are refused. One that has done or holds a job is never refused. */
function chooseBudget(context: WorkerTables, worker: Worker): void {
  const isWorking = isProven(worker) || hasJobs(context, `held/${worker.address}/`);
  context.chargeTo(isWorking ? "store" : "reserve");
}

function markActive(context: WorkerTables, worker: Worker): Worker {
  if (!worker.active) {
    context.at(context.now + leaseMs, leaseTimer, { address: worker.address });
    schedulePlanning(context);
  }
  const previous = context.workers.get(worker.address) ?? worker;
  countDeviceTime(context, previous);
  recordCapacityUsage(context, previous);
  const activeWorker = { ...worker, active: true, lastSeenMs: context.now };
  context.workers.set(worker.address, activeWorker);
  return activeWorker;
}

/**
 * Adds the time for which a device was available since its previous heartbeat. The time after its final heartbeat is
 * never counted.
 */
function countDeviceTime(
  context: WorkerTables,
  { address, whenIdle, active, free, lastSeenMs }: Worker,
): void {
  if (!whenIdle || !active || !free) return;
  const day = `${address}/${new Date(context.now).toISOString().slice(0, 10)}`;
  context.given.set(day, (context.given.get(day) ?? 0) + context.now - lastSeenMs);
}

/**
 * Adds a worker that has registered on the chain. It stays listed even if the registration is reverted. It becomes
 * active with its first heartbeat.
 */
function onJobBook(context: WorkerTables, { name, state, args, nth }: ChainEvent): void {
  if (name !== "WorkerRegistered" || state !== "confirmed") return;
  const parsed = onChainRegistration.safeParse(args);
  if (!parsed.success) {
    console.warn(`workers: skipped event ${nth}, ${name}: ${z.prettifyError(parsed.error)}`);
    return;
  }
  const { worker, ...fields } = parsed.data;
  if (!context.workers.has(worker))
    context.at(context.now + firstHeartbeatTimeoutMs, deleteTimer, { address: worker });
  context.workers.set(worker, applyRegistration(context, worker, fields));
}

onEvents(base, "jobbook", (event, context) => onJobBook(context, event), { forgets: true });

/** @param fields the worker's own description @returns the worker, which the caller has to write */
function applyRegistration(
  context: WorkerTables,
  workerAddress: string,
  fields: Pick<Worker, "capabilities" | "contact">,
): Worker {
  // Jobs need the chain's time, so start following the chain now that there is a worker.
  if (context.chainWanted.get() !== true) context.chainWanted.set(true);
  schedulePlanning(context);
  const existing =
    context.workers.get(workerAddress) ??
    updateReputation(context, createWorker(context, workerAddress, fields.capabilities), {
      reason: "registered",
    });
  return {
    ...existing,
    ...fields,
    kind: context.cluster.members.includes(workerAddress) ? "member" : "external",
  };
}

const handleHeartbeat: HandleHeartbeat = (context, workerAddress, free) => {
  const detail = `${workerAddress} has not registered: expected POST /api/v1/workers/register first`;
  const existing =
    context.workers.get(workerAddress) ??
    context.refuse(404, "worker.unknown", { worker: workerAddress, detail });
  chooseBudget(context, existing);
  if (free && !existing.free) schedulePlanning(context);
  markActive(context, updateVerification(context, { ...existing, free }));
  return { leaseMs };
};

export const workers = withDevices(base, handleHeartbeat)
  .command(
    "POST /api/v1/workers/register",
    {
      open,
      about: "registers a worker, or updates its capabilities",
      body: z.strictObject({
        ...signatureFields,
        capabilities,
        contact: z.string().max(256).optional(),
        whenIdle: z.boolean().default(false),
        minReward: amount.default("0"),
      }),
    },
    (context) => {
      const { capabilities, contact = null, whenIdle, minReward } = context.body;
      const by = authenticateCall(context);
      const existing = context.workers.get(by);
      if (existing !== undefined) chooseBudget(context, existing);
      else if (context.cluster.members.includes(by)) context.chargeTo("store");
      const worker = applyRegistration(context, by, { capabilities, contact });
      return markActive(
        context,
        updateVerification(context, { ...worker, whenIdle, free: !whenIdle, minReward }),
      );
    },
  )
  .command(
    "POST /api/v1/workers/heartbeat",
    {
      open,
      about: "a worker's heartbeat; a device adds whether it is free for jobs",
      body: heartbeatBody,
    },
    (context) => handleHeartbeat(context, authenticateCall(context), context.body.free),
  )
  .query(
    "GET /api/v1/workers",
    {
      open,
      about: "workers, sorted by address",
      query: z.object({
        ...page,
        verifiedOnly: z.stringbool().optional(),
        activeOnly: z.stringbool().optional(),
        onlineOnly: z.stringbool().optional().describe("active, or just registered on the chain"),
        minReputation: count.default(0),
        minVramMb: vramMb,
        gpuModel: z.string().optional(),
      }),
    },
    function* (context) {
      const { skip, limit, verifiedOnly, activeOnly, onlineOnly, minReputation } = context.query;
      const { minVramMb, gpuModel } = context.query;
      const matching = [...context.workers.entries()]
        .map(([, worker]) => worker)
        .filter(({ verified }) => verified || verifiedOnly !== true)
        .filter(({ active }) => active || activeOnly !== true)
        .filter((worker) => onlineOnly !== true || isOnline(worker, context.now))
        .filter(({ reputation }) => reputation >= minReputation)
        .filter(({ capabilities: offered }) => offered.vramMb >= minVramMb)
        .filter(
          ({ capabilities: offered }) => gpuModel === undefined || offered.gpuModel === gpuModel,
        );
      const views: WorkerView[] = [];
      for (const worker of matching.slice(skip, skip + limit)) {
        // Each view reads all jobs of its worker.
        if (views.length > 0) yield;
        views.push(toWorkerView(context, worker));
      }
      return views;
    },
  )
  .watch("GET /api/v1/workers/live", ({ workers }) => changesOnly(workers), {
    open,
    about: "a stream of all changes of workers from now on",
  })
  .query(
    "GET /api/v1/workers/stats/overview",
    { open, about: "the number of workers, and their reputations" },
    ({ workers }) => {
      const allWorkers = [...workers.entries()].map(([, worker]) => worker);
      const sum = (select: (worker: Worker) => number) =>
        allWorkers.reduce((total, worker) => total + select(worker), 0);
      return {
        workers: allWorkers.length,
        active: sum(({ active }) => Number(active)),
        verified: sum((worker) => Number(worker.verified)),
        members: sum(({ kind }) => Number(kind === "member")),
        jobsCompleted: sum(({ jobsCompleted }) => jobsCompleted),
        jobsFailed: sum(({ jobsFailed }) => jobsFailed),
        /** null if there are no workers. */
        reputationMean:
          allWorkers.length === 0 ? null : sum((worker) => worker.reputation) / allWorkers.length,
      };
    },
  )
  .query("GET /api/v1/workers/:address", { open, about: "one worker" }, (context) => {
    return toWorkerView(
      context,
      context.workers.get(context.params.address.toLowerCase()) ??
        context.refuse(404, "worker.unknown"),
    );
  })
  .query(
    "GET /api/v1/workers/:address/reputation-history",
    { open, about: "every change of its reputation: their sum is the score", query: historyQuery },
    ({ reputation, params, query, refuse }) => {
      const worker = address.safeParse(params.address).data ?? refuse(404, "worker.unknown");
      return paginate([...reputation.entries(`${worker}/`)], query).map(([, row]) => row);
    },
  )
  .command(
    "POST /api/v1/workers/:address/verify",
    { about: "marks a worker as verified" },
    (context) => {
      const existing = context.workers.get(context.params.address.toLowerCase());
      schedulePlanning(context);
      const worker = markVerified(
        context,
        existing ?? context.refuse(404, "worker.unknown"),
        operator,
      );
      context.workers.set(worker.address, worker);
      return worker;
    },
  );

/**
 * Marks a worker as verified. Only the first verification raises its reputation. Otherwise a worker could raise its
 * score by repeatedly going offline and returning.
 */
function markVerified(context: WorkerTables, worker: Worker, verifiedBy: string): Worker {
  const verified = { ...worker, verified: true, verifiedBy };
  return worker.verifiedBy === null
    ? updateReputation(context, verified, { reason: "verified" })
    : verified;
}

/** A new worker without any history. All of its score comes from its history. */
function createWorker(
  { now }: WorkerTables,
  workerAddress: string,
  capabilities: Worker["capabilities"],
): Worker {
  return {
    address: workerAddress,
    kind: "external",
    verified: false,
    verifiedBy: null,
    active: false,
    capabilities: capabilities,
    reputation: 0,
    changes: 0,
    jobsCompleted: 0,
    jobsFailed: 0,
    totalEarnings: {},
    contact: null,
    lastSeenMs: now,
    passedMs: null,
    registeredMs: now,
    whenIdle: false,
    free: true,
    minReward: "0",
    latencyMs: null,
  };
}
