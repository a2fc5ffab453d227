/**
 * Jobs that workers do for others, and the rows by which a contract pays the workers.
 *
 * Safety assumes: callers of `arbitrate` are trusted with the money in disputes. While the store's permissions are off,
 * that is everybody.
 */
import { service, z } from "../../framework/service.ts";
import { onEvents } from "../events/handlers.ts";
import { envKey } from "../sealedEnv.ts";
import { address, speakerOf, spoken } from "../signed.ts";
import { amountsOf } from "./amounts.ts";
import { create, describe, onJobBook } from "./begin.ts";
import { books } from "./books.ts";
import { usageOf } from "./capacity.ts";
import { change, createdBy, findJob, moved, workerAt } from "./findJob.ts";
import { leaseMs } from "./lifecycle.ts";
import { envFor, envRoute } from "./openEnv.ts";
import { availableTo, lookAtAll, placeOpen, planned, whyNot } from "./placement.ts";
import { planningTimer } from "./planning.ts";
import { cid, complete, description } from "./schema.ts";
import { noTotals, overview, overviewOf } from "./totals.ts";
import { listed, newsOf, page, queueOf, viewOf, wanted } from "./views.ts";
import { claim, heartbeat, heldBy } from "./workerCalls.ts";

const open = true;
const fence = z.int().min(0);
const quality = z.number().min(0).max(100);
const says = <Shape extends z.ZodRawShape>(shape: Shape) => z.strictObject({ ...spoken, ...shape });

const base = service("jobs", books);

// Separate from ending overdue jobs, which must not wait for a plan, or be undone with one.
const place = base.timer("place", z.null(), (c) => placeOpen(c));
base.timer(planningTimer.timer, planningTimer.schema, (c) => {
  if (lookAtAll(c, c.input)) c.at(c.now, place, null);
});

onEvents(base, "jobbook", (event, c) => onJobBook(c, event), { forgets: true });

export const jobs = base
  .command(
    "POST /api/v1/jobs",
    // Not open, because it costs nothing, but takes room. Strangers pay on the chain.
    { about: "has a job done without money", body: complete(description.extend(spoken)) },
    (c) => {
      const { by: _by, nonce: _nonce, signature: _signature, ...fields } = c.body;
      const job = create(c, speakerOf(c), fields);
      return viewOf(c, job);
    },
  )
  .query(
    "GET /api/v1/jobs",
    { open, about: "jobs in the order of their coming", query: wanted },
    (c) => listed(c, c.query),
  )
  .watch("GET /api/v1/jobs/live", ({ history }) => newsOf(history), {
    open,
    about: "what happens to jobs from now on, as a stream",
  })
  .query(
    "GET /api/v1/workers/:address/jobs",
    { open, about: "what a worker has, had, or failed at", query: z.object(page) },
    function* (c) {
      const worker = c.params.address.toLowerCase();
      const page = yield* listed(c, { ...c.query, worker });
      // A worker may be deleted while its jobs remain.
      if (page.length === 0) workerAt(c, worker);
      return page;
    },
  )
  .query(
    "GET /api/v1/jobs/available",
    {
      open,
      about: "what is offered to a worker, and then what it may claim; of nobody, all that is open",
      query: z.object({ worker: address.optional(), limit: page.limit }),
    },
    function* (c) {
      const { worker: by, limit } = c.query;
      if (by === undefined) return yield* listed(c, { status: "open", skip: 0, limit });
      const worker = workerAt(c, by);
      return availableTo(c, worker)
        .slice(0, limit)
        .map((job) => viewOf(c, job));
    },
  )
  .query(
    "GET /api/v1/jobs/stats/overview",
    { open, about: "what their history comes to", returns: overview },
    (c) => ({
      ...overviewOf(c.totals.get() ?? noTotals),
      ...amountsOf(c),
      queue: queueOf(c),
      capacity: usageOf(c),
    }),
  )
  .command(
    "POST /api/v1/jobs/plan",
    {
      about: "who would get which job now, by another strategy: nothing is changed",
      body: z
        .strictObject({
          strategy: z.enum(["spread", "binpack", "trust", "cost", "pareto"]).optional(),
          weights: z.partialRecord(z.enum(["latency", "load", "trust", "cost"]), z.number()),
          seed: z.int().optional(),
        })
        .partial()
        .default({}),
    },
    (c) => planned(c, c.body),
  )
  .query("GET /api/v1/jobs/:id", { open, about: "one job" }, (c) =>
    viewOf(c, c.jobs.get(c.params.id) ?? c.refuse(404, "job.unknown")),
  )
  .query("GET /api/v1/jobs/:id/events", { open, about: "all that happened to it" }, (c) => {
    if (!c.jobs.has(c.params.id)) c.refuse(404, "job.unknown");
    return [...c.history.entries(`${c.params.id}/`)].map(([, row]) => row);
  })
  .query("GET /api/v1/jobs/:id/output", { open, about: "what the work said, as text" }, (c) => {
    const detail = "there is none: expected a job whose result was submitted with its output";
    return { output: c.outputs.get(c.params.id) ?? c.refuse(404, "output.none", { detail }) };
  })
  .command(
    "POST /api/v1/jobs/:id/description",
    {
      open,
      about: "brings the description of a job that was funded on the chain; anyone may",
      body: complete(description.extend(z.object(spoken).partial().shape)),
    },
    (c) => {
      const { by: _by, nonce: _nonce, signature: _signature, ...fields } = c.body;
      const job = describe(c, c.sent.body, fields);
      return viewOf(c, job);
    },
  )
  .command(
    "POST /api/v1/jobs/:id/assign",
    {
      open,
      about: "offers it to a worker of the creator's choice",
      body: says({ worker: address }),
    },
    (c) => {
      const job = createdBy(c, speakerOf(c));
      const worker = workerAt(c, c.body.worker);
      const why = whyNot(c, worker, job);
      if (why !== null) c.refuse(409, "job.unfit", { detail: `expected one that fits: ${why}` });
      return viewOf(c, moved(c, job, { kind: "offered", worker: worker.address }, job.creator));
    },
  )
  .command(
    "POST /api/v1/jobs/:id/claim",
    { open, about: "takes it; `fence` stands for this claim from now on", body: says({}) },
    (c) => {
      const job = claim(c, speakerOf(c));
      return { fence: c.index, leaseMs, job: viewOf(c, job) };
    },
  )
  .raw(
    "GET /api/v1/jobs/env-key",
    { open, about: "what creators seal `env` to, by X25519, and a member's signature for it" },
    (_asked, at) => envKey(at, "jobs"),
  )
  .raw(
    envRoute,
    { open, about: "`env` for the worker that has the job, sealed to the `publicKey` it sends" },
    envFor,
  )
  .command(
    "POST /api/v1/jobs/:id/heartbeat",
    {
      open,
      about: "keeps the claim, and says what the creator wants",
      body: says({
        fence,
        state: z.enum(["preparing", "running"]).optional(),
        progress: z.number().min(0).max(100).optional(),
      }),
    },
    (c) => heartbeat(c, speakerOf(c), c.body),
  )
  .command(
    "POST /api/v1/jobs/:id/complete",
    {
      open,
      about: "submits the result",
      body: says({
        fence,
        result: z.array(cid).max(256),
        exitCode: z.int(),
        output: z.string().max(65_536).optional(),
      }),
    },
    (c) => {
      const by = speakerOf(c);
      const { fence, result, exitCode, output } = c.body;
      const job = heldBy(c, by, fence);
      const isVerified = c.workers.get(by)?.verified === true;
      const event = { kind: "completed", result, exitCode, output, isVerified } as const;
      const submitted = moved(c, job, event, by);
      if (submitted.status === "submitted" && output !== undefined) c.outputs.set(job.id, output);
      return viewOf(c, submitted);
    },
  )
  .command(
    "POST /api/v1/jobs/:id/fail",
    {
      open,
      about: "says that it did not work",
      body: says({ fence, error: z.string().max(4_096) }),
    },
    (c) => {
      const by = speakerOf(c);
      const event = { kind: "failed", error: c.body.error } as const;
      const job = moved(c, heldBy(c, by, c.body.fence), event, by);
      return viewOf(c, job);
    },
  )
  .command(
    "POST /api/v1/jobs/:id/release",
    { open, about: "gives it back: others have it before this worker", body: says({ fence }) },
    (c) => {
      const by = speakerOf(c);
      const job = moved(c, heldBy(c, by, c.body.fence), { kind: "released" }, by);
      return viewOf(c, job);
    },
  )
  .command(
    "POST /api/v1/jobs/:id/confirm",
    { open, about: "has the worker paid", body: says({ quality }) },
    (c) => {
      const job = createdBy(c, speakerOf(c));
      const event = { kind: "confirmed", quality: c.body.quality } as const;
      return viewOf(c, moved(c, job, event, job.creator));
    },
  )
  .command(
    "POST /api/v1/jobs/:id/dispute",
    {
      open,
      about: "leaves it to an arbiter, who is told the reason",
      body: says({ quality: quality.optional(), reason: z.string().max(4_096).optional() }),
    },
    (c) => {
      const job = createdBy(c, speakerOf(c));
      const { quality = null, reason = null } = c.body;
      const event = { kind: "disputed", quality, reason } as const;
      return viewOf(c, moved(c, job, event, job.creator));
    },
  )
  .command(
    "POST /api/v1/jobs/:id/arbitrate",
    {
      about: "an operator's word in a dispute",
      body: z.discriminatedUnion("outcome", [
        z.strictObject({ outcome: z.literal("confirmed"), quality: quality.default(50) }),
        z.strictObject({ outcome: z.literal("refunded"), reason: z.string().max(4_096) }),
      ]),
    },
    (c) => {
      const event =
        c.body.outcome === "confirmed"
          ? ({ kind: "upheld", quality: c.body.quality } as const)
          : ({ kind: "rejected", error: c.body.reason } as const);
      return viewOf(c, moved(c, findJob(c), event, null));
    },
  )
  .command(
    "POST /api/v1/jobs/:id/cancel",
    { open, about: "calls it off, unless it was submitted", body: says({}) },
    (c) => {
      const job = createdBy(c, speakerOf(c));
      const cancelled = moved(c, job, { kind: "cancelled" }, job.creator);
      return viewOf(c, cancelled);
    },
  )
  .command(
    "POST /api/v1/jobs/:id/expire",
    { open, about: "does what is due of it by the clocks; anyone may ask for it" },
    (c) => {
      const job = findJob(c);
      return viewOf(c, job);
    },
  )
  .command(
    "PATCH /api/v1/jobs/:id",
    {
      open,
      about: "has it wait or go on, or gives it another priority",
      body: says({ paused: z.boolean().optional(), priority: z.int().min(0).max(100).optional() }),
    },
    (c) => {
      const job = createdBy(c, speakerOf(c));
      return viewOf(c, change(c, job, c.body));
    },
  );
