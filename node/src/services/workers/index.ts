/**
 * The workers that do jobs, with their capabilities and reputations. Presence is a lease: a silent worker gets no jobs.
 */

import { service, z } from "../../framework/service.ts";
import { isWorkload } from "../../stateMachine/etcd/rights.ts";
import { type ChainEvent, onEvents } from "../events/handlers.ts";
import { countUse } from "../jobs/capacity.ts";
import { schedulePlanning } from "../jobs/planning.ts";
import { changesOnly, historyQuery, paginate } from "../jobs/views.ts";
import { updateReputation } from "../market/reputation.ts";
import { amount, announced, capabilities, type Worker } from "../market/workers.ts";
import { address, authenticateCall, signatureFields } from "../signed.ts";
import { type HandleHeartbeat, heartbeatBody, withDevices } from "./devices.ts";
import { count, page, type WorkerTables, workerTables } from "./tables.ts";
import { isOnline, leaseMs, toWorkerView, type WorkerView } from "./view.ts";

const deleteAfterMs = 600_000;
/** How long a worker that registered on the chain, which costs next to nothing, may take until it is first heard. */
const firstHeartbeatTimeoutMs = 86_400_000;
const open = true;
const operator = "operator";
const vramMb = count.default(0).describe("of the GPU's memory, in MB: 8192 for 8 GB");

const base = service("workers", workerTables);

/**
 * Updates whether a worker is verified. An operator's verification is permanent, but a quote only until the next heartbeat. So a workload is no longer verified once it loses its certificate, or its place on the contract's list, or
 * falls silent.
 */
function updateVerification(
  c: WorkerTables & { readonly caller: string | null },
  worker: Worker,
): Worker {
  const { address, verifiedBy } = worker;
  if (verifiedBy === operator) return worker;
  if (c.cluster.members.includes(address)) return verified(c, worker, "member");
  if (c.caller !== null && isWorkload(c.caller)) return verified(c, worker, c.caller);
  return { ...worker, verified: false };
}

/** One timer is set for each active worker. */
const leaseTimer = base.timer("leave", z.object({ address }), (c) => {
  const worker = c.workers.get(c.input.address);
  if (worker === undefined) return;
  const endsMs = worker.lastSeenMs + leaseMs;
  if (c.now < endsMs) c.at(endsMs, leaseTimer, c.input);
  else {
    const isVerified = worker.verifiedBy === operator;
    c.workers.set(worker.address, { ...worker, active: false, verified: isVerified });
    if (isNew(c, worker)) c.at(worker.lastSeenMs + deleteAfterMs, deleteTimer, c.input);
  }
});

/** Creating keys costs nothing, so workers that never did anything must not fill the store. */
const deleteTimer = base.timer("forget", z.object({ address }), (c) => {
  const worker = c.workers.get(c.input.address);
  const isBack = worker !== undefined && c.now < worker.lastSeenMs + deleteAfterMs;
  if (worker === undefined || isBack || !isNew(c, worker)) return;
  for (const rows of [c.given, c.reputation]) {
    for (const [id] of rows.entries(`${worker.address}/`)) rows.delete(id);
  }
  c.workers.delete(worker.address);
  // Its nonce is kept, so that nobody can repeat its signed calls, to whichever service.
});

/** Whether nobody verified it, and it never had a job. */
function isNew({ lookup }: WorkerTables, { address, verifiedBy }: Worker): boolean {
  return verifiedBy === null && lookup.entries(`worker/${address}/`).next().done === true;
}

function markPresent(c: WorkerTables, worker: Worker): Worker {
  if (!worker.active) {
    c.at(c.now + leaseMs, leaseTimer, { address: worker.address });
    schedulePlanning(c);
  }
  const before = c.workers.get(worker.address) ?? worker;
  countDeviceTime(c, before);
  countUse(c, before);
  const present = { ...worker, active: true, lastSeenMs: c.now };
  c.workers.set(worker.address, present);
  return present;
}

/** Counts the time since the device's last heartbeat. Time after its final one does not count. */
function countDeviceTime(
  c: WorkerTables,
  { address, whenIdle, active, free, lastSeenMs }: Worker,
): void {
  if (!whenIdle || !active || !free) return;
  const day = `${address}/${new Date(c.now).toISOString().slice(0, 10)}`;
  c.given.set(day, (c.given.get(day) ?? 0) + c.now - lastSeenMs);
}

/** Registering on the chain lists a worker, even if that is reverted. It is present once it is heard. */
function onJobBook(c: WorkerTables, { name, state, args, nth }: ChainEvent): void {
  if (name !== "WorkerRegistered" || state !== "confirmed") return;
  const read = announced.safeParse(args);
  if (!read.success) {
    console.warn(`workers: passed over event ${nth}, ${name}: ${z.prettifyError(read.error)}`);
    return;
  }
  const { worker, ...fields } = read.data;
  if (!c.workers.has(worker))
    c.at(c.now + firstHeartbeatTimeoutMs, deleteTimer, { address: worker });
  c.workers.set(worker, applyRegistration(c, worker, fields));
}

onEvents(base, "jobbook", (event, c) => onJobBook(c, event), { forgets: true });

/** @param fields the worker's own description @returns the worker, which the caller has to write */
function applyRegistration(
  c: WorkerTables,
  by: string,
  fields: Pick<Worker, "capabilities" | "contact">,
): Worker {
  // Jobs use the chain's time, and from now on somebody may do some.
  if (c.chainWanted.get() !== true) c.chainWanted.set(true);
  schedulePlanning(c);
  const known =
    c.workers.get(by) ??
    updateReputation(c, createWorker(c, by, fields.capabilities), { reason: "registered" });
  return { ...known, ...fields, kind: c.cluster.members.includes(by) ? "member" : "external" };
}

const handleHeartbeat: HandleHeartbeat = (c, by, free) => {
  const detail = `${by} has not registered: expected POST /api/v1/workers/register first`;
  const known = c.workers.get(by) ?? c.refuse(404, "worker.unknown", { worker: by, detail });
  if (free && !known.free) schedulePlanning(c);
  markPresent(c, updateVerification(c, { ...known, free }));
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
    (c) => {
      const { capabilities, contact = null, whenIdle, minReward } = c.body;
      const worker = applyRegistration(c, authenticateCall(c), { capabilities, contact });
      return markPresent(
        c,
        updateVerification(c, { ...worker, whenIdle, free: !whenIdle, minReward }),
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
    (c) => handleHeartbeat(c, authenticateCall(c), c.body.free),
  )
  .query(
    "GET /api/v1/workers",
    {
      open,
      about: "workers by their addresses",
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
    function* (c) {
      const { skip, limit, verifiedOnly, activeOnly, onlineOnly, minReputation } = c.query;
      const { minVramMb, gpuModel } = c.query;
      const found = [...c.workers.entries()]
        .map(([, worker]) => worker)
        .filter(({ verified }) => verified || verifiedOnly !== true)
        .filter(({ active }) => active || activeOnly !== true)
        .filter((worker) => onlineOnly !== true || isOnline(worker, c.now))
        .filter(({ reputation }) => reputation >= minReputation)
        .filter(({ capabilities: offered }) => offered.vramMb >= minVramMb)
        .filter(
          ({ capabilities: offered }) => gpuModel === undefined || offered.gpuModel === gpuModel,
        );
      const views: WorkerView[] = [];
      for (const worker of found.slice(skip, skip + limit)) {
        // Each view reads all jobs of its worker.
        if (views.length > 0) yield;
        views.push(toWorkerView(c, worker));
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
      const all = [...workers.entries()].map(([, worker]) => worker);
      const sum = (select: (worker: Worker) => number) =>
        all.reduce((total, worker) => total + select(worker), 0);
      return {
        workers: all.length,
        active: sum(({ active }) => Number(active)),
        verified: sum((worker) => Number(worker.verified)),
        members: sum(({ kind }) => Number(kind === "member")),
        jobsCompleted: sum(({ jobsCompleted }) => jobsCompleted),
        jobsFailed: sum(({ jobsFailed }) => jobsFailed),
        /** null if there are no workers. */
        reputationMean: all.length === 0 ? null : sum((worker) => worker.reputation) / all.length,
      };
    },
  )
  .query("GET /api/v1/workers/:address", { open, about: "one worker" }, (c) => {
    return toWorkerView(
      c,
      c.workers.get(c.params.address.toLowerCase()) ?? c.refuse(404, "worker.unknown"),
    );
  })
  .query(
    "GET /api/v1/workers/:address/reputation-history",
    { open, about: "every change of its reputation: their sum is the score", query: historyQuery },
    ({ reputation, params, query }) =>
      paginate([...reputation.entries(`${params.address.toLowerCase()}/`)], query).map(
        ([, row]) => row,
      ),
  )
  .command("POST /api/v1/workers/:address/verify", { about: "marks a worker as verified" }, (c) => {
    const known = c.workers.get(c.params.address.toLowerCase());
    schedulePlanning(c);
    const worker = verified(c, known ?? c.refuse(404, "worker.unknown"), operator);
    c.workers.set(worker.address, worker);
    return worker;
  });

/** This raises its reputation only once. Otherwise a worker could improve it by falling silent and coming back. */
function verified(c: WorkerTables, worker: Worker, verifiedBy: string): Worker {
  const verified = { ...worker, verified: true, verifiedBy };
  return worker.verifiedBy === null
    ? updateReputation(c, verified, { reason: "verified" })
    : verified;
}

/** A new worker without any history. All of its score comes from its history. */
function createWorker(
  { now }: WorkerTables,
  by: string,
  capabilities: Worker["capabilities"],
): Worker {
  return {
    address: by,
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
