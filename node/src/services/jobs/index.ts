/**
 * Jobs that workers do for others, and the rows by which a contract pays the workers.
 *
 * Safety assumes: callers of `arbitrate` are trusted with the money in disputes. While the store's permissions are off,
 * that is everybody.
 */
import { service, z } from "../../framework/service.ts";
import { onEvents } from "../events/handlers.ts";
import { choices, readStrategyChoices, strategy } from "../scheduler/strategy.ts";
import { serveEnvKey } from "../sealedEnv.ts";
import { address, authenticateCall, signatureFields } from "../signed.ts";
import { readAmounts } from "./amounts.ts";
import { readCapacityUsage } from "./capacity.ts";
import { createJob, describeJob, onJobBook } from "./createJob.ts";
import { applyEventOrRefuse, findJob, findOwnJob, requireWorker, updateJob } from "./findJob.ts";
import { leaseMs } from "./lifecycle.ts";
import { appendLog, piece, position, readLog } from "./log.ts";
import { envRoute, serveJobEnv } from "./openEnv.ts";
import {
  explainUnfit,
  listAvailableJobs,
  offerOpenJobs,
  planOpenJobs,
  runPlanningRound,
} from "./placement.ts";
import { planningTimer, schedulePlanning } from "./planning.ts";
import { resultPaths } from "./resultNames.ts";
import { withSchedules } from "./schedules.ts";
import { cid, order, withKindChecks } from "./schema.ts";
import { jobTables } from "./tables.ts";
import { noTotals, overview, toOverview } from "./totals.ts";
import {
  changesOnly,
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
const fence = z.int().min(0);
const quality = z.number().min(0).max(100);
const signedBody = <Shape extends z.ZodRawShape>(shape: Shape) =>
  z.strictObject({ ...signatureFields, ...shape });

const base = service("jobs", jobTables);

// Separate from ending overdue jobs, which must not wait for a plan, or be undone with one.
const placeTimer = base.timer("place", z.null(), (c) => offerOpenJobs(c));
base.timer(planningTimer.timer, planningTimer.schema, (c) => {
  if (runPlanningRound(c, c.input)) c.at(c.now, placeTimer, null);
});

onEvents(base, "jobbook", (event, c) => onJobBook(c, event), { forgets: true });

export const jobs = withSchedules(base)
  .command(
    "POST /api/v1/jobs",
    // Not open, because it costs nothing, but takes room. Strangers pay on the chain.
    { about: "posts a job without a reward", body: withKindChecks(order.extend(signatureFields)) },
    (c) => {
      const { by: _by, nonce: _nonce, signature: _signature, ...fields } = c.body;
      const job = createJob(c, authenticateCall(c), fields);
      return toJobView(c, job);
    },
  )
  .query(
    "GET /api/v1/jobs",
    { open, about: "jobs in the order of their creation", query: jobsQuery },
    (c) => listJobs(c, c.query),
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
    function* (c) {
      const worker = c.params.address.toLowerCase();
      const page = yield* listJobs(c, { ...c.query, worker });
      // A worker may be deleted while its jobs remain.
      if (page.length === 0) requireWorker(c, worker);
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
    function* (c) {
      const { worker: by, skip, limit } = c.query;
      if (by === undefined) return yield* listJobs(c, { status: "open", isDue: true, skip, limit });
      const worker = requireWorker(c, by);
      return listAvailableJobs(c, worker)
        .slice(skip, skip + limit)
        .map((job) => toJobView(c, job));
    },
  )
  .query(
    "GET /api/v1/jobs/stats/overview",
    { open, about: "totals over all jobs", returns: overview },
    function* (c) {
      return {
        ...toOverview(c.totals.get() ?? noTotals),
        ...readAmounts(c),
        queue: yield* summarizeQueue(c),
        capacity: readCapacityUsage(c),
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
    (c) => planOpenJobs(c, c.body),
  )
  .query(
    "GET /api/v1/placement",
    { open, about: "the strategies that an operator chose; null for none", returns: choices },
    (c) => readStrategyChoices(c),
  )
  .command(
    "PUT /api/v1/placement",
    {
      about: "chooses how jobs or containers are placed from now on; null takes a choice back",
      body: z.strictObject(choices.shape).partial(),
      returns: choices,
    },
    (c) => {
      const before = readStrategyChoices(c);
      const { jobs = before.jobs, containers = before.containers } = c.body;
      c.strategies.set({ jobs, containers });
      schedulePlanning(c);
      return readStrategyChoices(c);
    },
  )
  .query(
    "GET /api/v1/jobs/:id",
    { open, about: "one job; a bare number is its id on the chain" },
    (c) => {
      const id = c.params.id.replace(/^(?=\d+$)/, "c");
      return toJobView(c, c.jobs.get(id) ?? c.refuse(404, "job.unknown"));
    },
  )
  .query(
    "GET /api/v1/jobs/:id/events",
    { open, about: "a job's history", query: historyQuery },
    (c) => {
      if (!c.jobs.has(c.params.id)) c.refuse(404, "job.unknown");
      return paginate([...c.history.entries(`${c.params.id}/`)], c.query).map(([, row]) => row);
    },
  )
  .query("GET /api/v1/jobs/:id/output", { open, about: "a job's output, as text" }, (c) => {
    const detail = "there is none: expected a job whose result was submitted with its output";
    return { output: c.outputs.get(c.params.id) ?? c.refuse(404, "output.none", { detail }) };
  })
  .command(
    "POST /api/v1/jobs/:id/description",
    {
      open,
      about: "supplies the description of a job that was funded on the chain; open to anyone",
      body: withKindChecks(order.extend(z.object(signatureFields).partial().shape)),
    },
    (c) => {
      const { by: _by, nonce: _nonce, signature: _signature, ...fields } = c.body;
      const job = describeJob(c, c.sent.body, fields);
      return toJobView(c, job);
    },
  )
  .command(
    "POST /api/v1/jobs/:id/assign",
    {
      open,
      about: "offers the job to a worker of the creator's choice",
      body: signedBody({ worker: address }),
    },
    (c) => {
      const job = findOwnJob(c, authenticateCall(c));
      const worker = requireWorker(c, c.body.worker);
      const why = explainUnfit(c, worker, job);
      if (why !== null) c.refuse(409, "job.unfit", { detail: `expected one that fits: ${why}` });
      return toJobView(
        c,
        applyEventOrRefuse(c, job, { kind: "offered", worker: worker.address }, job.creator),
      );
    },
  )
  .command(
    "POST /api/v1/jobs/:id/claim",
    {
      open,
      about: "claims the job; later calls name this claim by its `fence`",
      body: signedBody({}),
    },
    (c) => {
      const job = claim(c, authenticateCall(c));
      return { fence: c.index, leaseMs, job: toJobView(c, job) };
    },
  )
  .raw(
    "GET /api/v1/jobs/env-key",
    { open, about: "the X25519 key for sealing `env`, signed by a member" },
    (_request, at) => serveEnvKey(at, "jobs"),
  )
  .raw(
    envRoute,
    { open, about: "`env` for the worker that has the job, sealed to the `publicKey` it sends" },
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
    (c) => heartbeat(c, authenticateCall(c), c.body),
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
    (c) => toJobView(c, submit(c, authenticateCall(c), c.body)),
  )
  .command(
    "POST /api/v1/jobs/:id/log",
    { open, about: "adds to the output of a running job", body: signedBody({ fence, ...piece }) },
    (c) => ({ length: appendLog(c, requireClaim(c, authenticateCall(c), c.body.fence), c.body) }),
  )
  .query(
    "GET /api/v1/jobs/:id/log",
    { open, about: "the end of a running job's output, if its worker shares it", query: position },
    (c) => readLog(c, c.jobs.get(c.params.id) ?? c.refuse(404, "job.unknown"), c.query),
  )
  .command(
    "POST /api/v1/jobs/:id/fail",
    {
      open,
      about: "reports that the job failed",
      body: signedBody({ fence, error: z.string().max(4_096) }),
    },
    (c) => {
      const by = authenticateCall(c);
      const event = { kind: "failed", error: c.body.error } as const;
      const job = applyEventOrRefuse(c, requireClaim(c, by, c.body.fence), event, by);
      return toJobView(c, job);
    },
  )
  .command(
    "POST /api/v1/jobs/:id/release",
    {
      open,
      about: "releases the job; other workers are offered it first",
      body: signedBody({ fence }),
    },
    (c) => {
      const by = authenticateCall(c);
      const job = applyEventOrRefuse(
        c,
        requireClaim(c, by, c.body.fence),
        { kind: "released" },
        by,
      );
      return toJobView(c, job);
    },
  )
  .command(
    "POST /api/v1/jobs/:id/confirm",
    {
      open,
      about: "confirms the result, so that the worker is paid",
      body: signedBody({ quality }),
    },
    (c) => {
      const job = findOwnJob(c, authenticateCall(c));
      const event = { kind: "confirmed", quality: c.body.quality } as const;
      return toJobView(c, applyEventOrRefuse(c, job, event, job.creator));
    },
  )
  .command(
    "POST /api/v1/jobs/:id/dispute",
    {
      open,
      about: "disputes the result before an arbiter, with a reason",
      body: signedBody({ quality: quality.optional(), reason: z.string().max(4_096).optional() }),
    },
    (c) => {
      const job = findOwnJob(c, authenticateCall(c));
      const { quality = null, reason = null } = c.body;
      const event = { kind: "disputed", quality, reason } as const;
      return toJobView(c, applyEventOrRefuse(c, job, event, job.creator));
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
    (c) => {
      const event =
        c.body.outcome === "confirmed"
          ? ({ kind: "upheld", quality: c.body.quality } as const)
          : ({ kind: "rejected", error: c.body.reason } as const);
      return toJobView(c, applyEventOrRefuse(c, findJob(c), event, null));
    },
  )
  .command(
    "POST /api/v1/jobs/:id/cancel",
    { open, about: "cancels the job, unless a result was submitted", body: signedBody({}) },
    (c) => {
      const job = findOwnJob(c, authenticateCall(c));
      const cancelled = applyEventOrRefuse(c, job, { kind: "cancelled" }, job.creator);
      return toJobView(c, cancelled);
    },
  )
  .command(
    "POST /api/v1/jobs/:id/expire",
    { open, about: "applies the job's expired deadlines; open to anyone" },
    (c) => {
      const job = findJob(c);
      return toJobView(c, job);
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
    (c) => {
      const job = findOwnJob(c, authenticateCall(c));
      return toJobView(c, updateJob(c, job, c.body));
    },
  );
