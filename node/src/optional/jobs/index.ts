/**
 * Manages jobs that workers run for their creators, and the settlement rows from which a contract pays the workers.
 *
 * Safety assumes: callers of `arbitrate` are trusted with the rewards of disputed jobs. While the store's permissions
 * are disabled, anybody can call it.
 */

import { service, z } from "../../framework/service.ts";
import { changesOnly } from "../../framework/watchedTable.ts";
import { onEvents } from "../../services/events/handlers.ts";
import { serveEnvKey } from "../../services/sealedEnv.ts";
import { address, authenticateCall, signatureFields } from "../../services/signed.ts";
import { choices, readStrategyChoices, strategy } from "../scheduler/strategy.ts";
import { readAmounts } from "./amounts.ts";
import { bookVersionSchema, watchDisputes } from "./bookVersion.ts";
import { readCapacityUsage } from "./capacity.ts";
import { createJob, describeJob, onJobBook } from "./createJob.ts";
import { applyEventOrRefuse, findJob, findOwnJob, requireWorker, updateJob } from "./findJob.ts";
import { leaseMs } from "./lifecycle.ts";
import { appendLog, logChunkFields, logQuery, readLog } from "./log.ts";
import { envRoute, serveJobEnv } from "./openEnv.ts";
import {
  explainUnfit,
  listAvailableJobs,
  offerOpenJobs,
  planOpenJobs,
  runPlanningRound,
} from "./placement.ts";
import { planningTimer, schedulePlanning } from "./planning.ts";
import { adaptJobs } from "./restored.ts";
import { resultPaths } from "./resultNames.ts";
import { withSchedules } from "./schedules.ts";
import { cid, order, withKindChecks } from "./schema.ts";
import { jobTables } from "./tables.ts";
import { noTotals, overview, toOverview } from "./totals.ts";
import {
  historyQuery,
  jobsQuery,
  listJobs,
  page,
  paginate,
  summarizeQueue,
  toJobView,
} from "./views.ts";
import { claim, heartbeat, requireClaim, submit } from "./workerCalls.ts";

const open = true;
/** Each failure adds a row to its worker's history, and new workers may fail a job any number of times. */
const unchargedAttemptsMax = 10;
const fence = z.int().min(0);
const quality = z.number().min(0).max(100);
const signedBody = <Shape extends z.ZodRawShape>(shape: Shape) =>
  z.strictObject({ ...signatureFields, ...shape });

const base = service("jobs", jobTables);

// Placement has its own timer, so that ending overdue jobs neither waits for a plan, nor is rolled back if planning
// fails.
const placeTimer = base.timer("place", z.null(), (context) => offerOpenJobs(context));
base.timer(planningTimer.timer, planningTimer.schema, (context) => {
  // The round serves all jobs, whoever has caused it.
  context.chargeTo("store");
  if (runPlanningRound(context, context.input)) context.at(context.now, placeTimer, null);
});

onEvents(base, "jobbook", (event, context) => onJobBook(context, event), { forgets: true });

export const bookVersionReport = base.report("book version", bookVersionSchema, (context) => {
  const { book, version } = context.input;
  context.bookVersions.set(`${book}/${context.member}`, version);
});
base.restored(adaptJobs);
base.daemon("disputes", (context) => watchDisputes(context, bookVersionReport));

export const jobs = withSchedules(base)
  .command(
    "POST /api/v1/jobs",
    // Requires permission, because such a job is free but uses storage. Users without permission fund their jobs on the
    // chain.
    { about: "posts a job without a reward", body: withKindChecks(order.extend(signatureFields)) },
    (context) => {
      const { by: _by, nonce: _nonce, signature: _signature, ...fields } = context.body;
      const job = createJob(context, authenticateCall(context), fields);
      return toJobView(context, job);
    },
  )
  .query(
    "GET /api/v1/jobs",
    { open, about: "jobs in the order of their creation", query: jobsQuery },
    (context) => listJobs(context, context.query),
  )
  .watch("GET /api/v1/jobs/live", ({ history }) => changesOnly(history), {
    open,
    about: "a stream of all jobs' events from now on",
  })
  .query(
    "GET /api/v1/workers/:address/jobs",
    {
      open,
      about: "a worker's current, finished and failed jobs",
      query: z.object({ status: jobsQuery.shape.status, ...page }),
    },
    function* (context) {
      const worker = context.params.address.toLowerCase();
      const page = yield* listJobs(context, { ...context.query, worker });
      // A worker may be deleted while its jobs remain.
      if (page.length === 0) requireWorker(context, worker);
      return page;
    },
  )
  .query(
    "GET /api/v1/jobs/available",
    {
      open,
      about:
        "jobs offered to a worker, then others that it may claim; without a worker, all open jobs that are not postponed",
      query: z.object({ worker: jobsQuery.shape.worker, ...page }),
    },
    function* (context) {
      const { worker: by, skip, limit } = context.query;
      if (by === undefined)
        return yield* listJobs(context, { status: "open", isDue: true, skip, limit });
      const worker = requireWorker(context, by);
      return listAvailableJobs(context, worker)
        .slice(skip, skip + limit)
        .map((job) => toJobView(context, job));
    },
  )
  .query(
    "GET /api/v1/jobs/stats/overview",
    { open, about: "totals over all jobs", returns: overview },
    function* (context) {
      return {
        ...toOverview(context.totals.get() ?? noTotals),
        ...readAmounts(context),
        queue: yield* summarizeQueue(context),
        capacity: readCapacityUsage(context),
      };
    },
  )
  .command(
    "POST /api/v1/jobs/plan",
    {
      about: "a dry run: which worker would get which job under another strategy",
      body: z
        .strictObject({
          strategy: strategy.optional(),
          weights: z.partialRecord(z.enum(["latency", "load", "trust", "cost"]), z.number()),
          seed: z.int().optional(),
        })
        .partial()
        .default({}),
    },
    (context) => planOpenJobs(context, context.body),
  )
  .query(
    "GET /api/v1/placement",
    { open, about: "the strategies that an operator chose; null for none", returns: choices },
    (context) => readStrategyChoices(context),
  )
  .command(
    "PUT /api/v1/placement",
    {
      about: "chooses how jobs or containers are placed from now on; null restores the default",
      body: z.strictObject(choices.shape).partial(),
      returns: choices,
    },
    (context) => {
      const currentChoices = readStrategyChoices(context);
      const { jobs = currentChoices.jobs, containers = currentChoices.containers } = context.body;
      context.strategies.set({ jobs, containers });
      schedulePlanning(context);
      return readStrategyChoices(context);
    },
  )
  .query(
    "GET /api/v1/jobs/:id",
    { open, about: "one job; a bare number is its id on the chain" },
    (context) => {
      const id = toJobId(context.params.id);
      return toJobView(context, context.jobs.get(id) ?? context.refuse(404, "job.unknown"));
    },
  )
  .query(
    "GET /api/v1/jobs/:id/events",
    { open, about: "a job's history", query: historyQuery },
    (context) => {
      const id = toJobId(context.params.id);
      if (!context.jobs.has(id)) context.refuse(404, "job.unknown");
      return paginate([...context.history.entries(`${id}/`)], context.query).map(([, row]) => row);
    },
  )
  .query("GET /api/v1/jobs/:id/output", { open, about: "a job's output, as text" }, (context) => {
    const detail = "there is none: expected a job whose result was submitted with its output";
    return {
      output:
        context.outputs.get(toJobId(context.params.id)) ??
        context.refuse(404, "output.none", { detail }),
    };
  })
  .command(
    "POST /api/v1/jobs/:id/description",
    {
      open,
      about: "supplies the description of a job that was funded on the chain; open to anyone",
      body: withKindChecks(order.extend(z.object(signatureFields).partial().shape)),
    },
    (context) => {
      const { by: _by, nonce: _nonce, signature: _signature, ...fields } = context.body;
      const job = describeJob(context, context.sent.body, fields);
      return toJobView(context, job);
    },
  )
  .command(
    "POST /api/v1/jobs/:id/assign",
    {
      open,
      about: "offers the job to a worker of the creator's choice",
      body: signedBody({ worker: address }),
    },
    (context) => {
      const job = findOwnJob(context, authenticateCall(context));
      const worker = requireWorker(context, context.body.worker);
      const reason = explainUnfit(context, worker, job);
      if (reason !== null)
        context.refuse(409, "job.unfit", { detail: `expected one that fits: ${reason}` });
      return toJobView(
        context,
        applyEventOrRefuse(context, job, { kind: "offered", worker: worker.address }, job.creator),
      );
    },
  )
  .command(
    "POST /api/v1/jobs/:id/claim",
    {
      open,
      about: "claims the job; later calls identify this claim by its `fence`",
      body: signedBody({}),
    },
    (context) => {
      const job = claim(context, authenticateCall(context));
      return { fence: context.index, leaseMs, job: toJobView(context, job) };
    },
  )
  .raw(
    "GET /api/v1/jobs/env-key",
    { open, about: "the X25519 key for sealing `env`, signed by a member" },
    (_request, memberContext) => serveEnvKey(memberContext, "jobs"),
  )
  .raw(
    envRoute,
    {
      open,
      repeatable: true,
      about: "`env` for the worker that has the job, sealed to the `publicKey` it sends",
    },
    serveJobEnv,
  )
  .command(
    "POST /api/v1/jobs/:id/heartbeat",
    {
      open,
      about: "renews the claim, and returns the creator's instructions",
      body: signedBody({
        fence,
        state: z.enum(["preparing", "running"]).optional(),
        progress: z.number().min(0).max(100).optional(),
      }),
    },
    (context) => heartbeat(context, authenticateCall(context), context.body),
  )
  .command(
    "POST /api/v1/jobs/:id/complete",
    {
      open,
      about: "submits the result",
      body: signedBody({
        fence,
        result: z.array(cid).max(256),
        names: resultPaths.optional().describe("the path of each file of the result"),
        exitCode: z.int(),
        output: z.string().max(65_536).optional(),
      }),
    },
    (context) => toJobView(context, submit(context, authenticateCall(context), context.body)),
  )
  .command(
    "POST /api/v1/jobs/:id/log",
    {
      open,
      about: "adds to the output of a running job",
      body: signedBody({ fence, ...logChunkFields }),
    },
    (context) => ({
      length: appendLog(
        context,
        requireClaim(context, authenticateCall(context), context.body.fence),
        context.body,
      ),
    }),
  )
  .query(
    "GET /api/v1/jobs/:id/log",
    { open, about: "the end of a running job's output, if its worker shares it", query: logQuery },
    (context) =>
      readLog(
        context,
        context.jobs.get(toJobId(context.params.id)) ?? context.refuse(404, "job.unknown"),
        context.query,
      ),
  )
  .command(
    "POST /api/v1/jobs/:id/fail",
    {
      open,
      about: "reports that the job failed",
      body: signedBody({ fence, error: z.string().max(4_096) }),
    },
    (context) => {
      const by = authenticateCall(context);
      const event = { kind: "failed", error: context.body.error } as const;
      const job = applyEventOrRefuse(
        context,
        requireClaim(context, by, context.body.fence),
        event,
        by,
      );
      if (job.attempt > unchargedAttemptsMax && !job.isProven) context.chargeTo("share");
      return toJobView(context, job);
    },
  )
  .command(
    "POST /api/v1/jobs/:id/release",
    {
      open,
      about: "releases the job; other workers are offered it first",
      body: signedBody({ fence }),
    },
    (context) => {
      const by = authenticateCall(context);
      const job = applyEventOrRefuse(
        context,
        requireClaim(context, by, context.body.fence),
        { kind: "released" },
        by,
      );
      return toJobView(context, job);
    },
  )
  .command(
    "POST /api/v1/jobs/:id/confirm",
    {
      open,
      about: "confirms the result, so that the worker is paid",
      body: signedBody({ quality }),
    },
    (context) => {
      const job = findOwnJob(context, authenticateCall(context));
      const event = { kind: "confirmed", quality: context.body.quality } as const;
      return toJobView(context, applyEventOrRefuse(context, job, event, job.creator));
    },
  )
  .command(
    "POST /api/v1/jobs/:id/dispute",
    {
      open,
      about: "disputes the result before an arbiter, with a reason",
      body: signedBody({ quality: quality.optional(), reason: z.string().max(4_096).optional() }),
    },
    (context) => {
      const job = findOwnJob(context, authenticateCall(context));
      const { quality = null, reason = null } = context.body;
      const event = { kind: "disputed", quality, reason } as const;
      return toJobView(context, applyEventOrRefuse(context, job, event, job.creator));
    },
  )
  .command(
    "POST /api/v1/jobs/:id/arbitrate",
    {
      about: "an operator decides a dispute",
      body: z.discriminatedUnion("outcome", [
        z.strictObject({ outcome: z.literal("confirmed"), quality: quality.default(50) }),
        z.strictObject({ outcome: z.literal("refunded"), reason: z.string().max(4_096) }),
      ]),
    },
    (context) => {
      const event =
        context.body.outcome === "confirmed"
          ? ({ kind: "upheld", quality: context.body.quality } as const)
          : ({ kind: "rejected", error: context.body.reason } as const);
      return toJobView(context, applyEventOrRefuse(context, findJob(context), event, null));
    },
  )
  .command(
    "POST /api/v1/jobs/:id/cancel",
    { open, about: "cancels the job, unless a result was submitted", body: signedBody({}) },
    (context) => {
      const job = findOwnJob(context, authenticateCall(context));
      const cancelled = applyEventOrRefuse(context, job, { kind: "cancelled" }, job.creator);
      return toJobView(context, cancelled);
    },
  )
  .command(
    "POST /api/v1/jobs/:id/expire",
    { open, about: "applies the job's expired deadlines; open to anyone" },
    (context) => {
      const job = findJob(context);
      return toJobView(context, job);
    },
  )
  .command(
    "PATCH /api/v1/jobs/:id",
    {
      open,
      about: "pauses or resumes the job, or changes its priority",
      body: signedBody({
        paused: z.boolean().optional(),
        priority: z.int().min(0).max(100).optional(),
      }),
    },
    (context) => {
      const job = findOwnJob(context, authenticateCall(context));
      return toJobView(context, updateJob(context, job, context.body));
    },
  );

/** In a query, a bare number is the job's id on the chain. */
function toJobId(text: string): string {
  return text.replace(/^0*(?=\d+$)/, "c");
}
