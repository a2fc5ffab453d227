/** Posts a client's jobs, remembers its numbers for them, and finishes posts that were interrupted after the payment. */
import { createHash, randomBytes } from "node:crypto";
import * as AbiEvent from "ox/AbiEvent";
import { RefusedError } from "../../../../node/client/errors.ts";
import type { toJobView } from "../../../../node/src/optional/jobs/views.ts";
import { sortedJson } from "../../../../node/src/services/typedCall.ts";
import { describeError } from "../../../lib/failure.ts";
import { waitForReceipt } from "../../../lib/viem.ts";
import { jobBookAbi } from "../../contracts/jobBook.abi.ts";
import type { MinedTransaction } from "../../jobs/account.ts";
import { hashDescription, type JobContext, postFunded, waitUntilKnown } from "../../jobs/post.ts";
import type { Market } from "../../jobs/worker/market.ts";
import type { PaymentRecord, PaymentRecords } from "./paymentRecords.ts";
import { findSharedName, type Payments, refuseRepeat, saveResult } from "./payments.ts";

export type Job = ReturnType<typeof toJobView>;
export type Posts = ReturnType<typeof createPosts>;

type PostContext = {
  readonly jobContext: JobContext;
  readonly payments: Pick<Payments, "pay">;
  readonly records: PaymentRecords;
  readonly log: (message: string) => void;
};

export type Post = {
  readonly description: Parameters<typeof postFunded>[1]["body"];
  /** In wei. */
  readonly reward: bigint;
  /** Whether the adapter chose the deadline, which is then different in a repeated post. */
  readonly hasDefaultDeadline: boolean;
  readonly chainJobId: number | null;
  readonly idempotencyKey: string | null;
  /** Aborts if the client stops waiting for the response. */
  readonly disconnected: AbortSignal | undefined;
};

export function createPosts(context: PostContext) {
  const { jobContext, records } = context;
  const { market } = jobContext;
  const run: Run = { answered: new Set(), lastUnnamed: new Map() };
  return {
    post: (post: Post): Promise<{ readonly id: string }> =>
      post.reward === 0n ? postUnfunded(context, post) : postInTurn(context, run, post),

    /** @returns the job that the client posted with this number, or null */
    async findByChainJobId(chainJobId: number): Promise<Job | null> {
      for (const record of records.list()) {
        const job = record.post?.chainJobId === chainJobId && (await findJob(context, record));
        if (job) return job;
      }
      return null;
    },

    /** @returns a function that gives the client's number for a job, or null if it was not posted with one */
    readChainJobIds(): (job: Job) => number | null {
      const byJob = Map.groupBy(records.list(), ({ result }) => result);
      return (job) =>
        byJob.get(job.id)?.find((record) => isJobOf(market, record, job))?.post?.chainJobId ?? null;
    },
  };
}

/** What is known only about this run of the adapter. */
type Run = {
  /** The jobs that were returned to a client. */
  readonly answered: Set<string>;
  /** For each fingerprint, the last post without names that is still in flight. */
  readonly lastUnnamed: Map<string, Promise<unknown>>;
};

function toRecordFields(post: Post) {
  const { description, reward, hasDefaultDeadline, chainJobId, idempotencyKey } = post;
  const deadline = hasDefaultDeadline ? null : description.deadline;
  const request = sortedJson({ ...description, deadline, reward: `${reward}` });
  const fingerprint = createHash("sha256").update(request).digest("hex");
  const names = [
    ...(chainJobId === null ? [] : [`chain_job_id ${chainJobId}`]),
    ...(idempotencyKey === null ? [] : [`Idempotency-Key ${idempotencyKey}`]),
  ];
  return { what: "job", names, post: { fingerprint, chainJobId, description } };
}

async function postUnfunded(context: PostContext, post: Post): Promise<Job> {
  const job = await context.jobContext.market.signedCall<Job>(
    "POST /api/v1/jobs",
    post.description,
  );
  if (post.chainJobId === null) return job;
  const hash = `0x${randomBytes(32).toString("hex")}`;
  const unpaid = { hash, nonce: null, signedMs: Date.now(), result: null, isAnswered: true };
  await saveResult(context, { format: 1, ...toRecordFields(post), ...unpaid }, job);
  return job;
}

/**
 * Equal posts without names run one at a time. Only when the earlier post has ended is it known whether its client got a
 * response, and so whether the later post repeats it.
 */
async function postInTurn(context: PostContext, run: Run, post: Post) {
  const fields = toRecordFields(post);
  if (fields.names.length > 0) return await postOnce(context, run, post);
  const { fingerprint } = fields.post;
  const posted = Promise.allSettled([run.lastUnnamed.get(fingerprint)]).then(() => {
    // An adapter that stops disconnects its clients, and must not begin further payments.
    if (post.disconnected?.aborted) throw new Error("the client has disconnected");
    return postOnce(context, run, post);
  });
  run.lastUnnamed.set(fingerprint, posted);
  return await posted.finally(() => {
    if (run.lastUnnamed.get(fingerprint) === posted) run.lastUnnamed.delete(fingerprint);
  });
}

/**
 * A repeat gets the same job, unless the adapter has returned that job since its start. Then it gets 409 with the job's
 * id. A post without names looks the same as a second, equal job. So it counts as a repeat only
 * of an attempt that has ended without a response, and never of one that another adapter has begun since this one started.
 */
async function postOnce(context: PostContext, run: Run, post: Post) {
  const { jobContext, payments, records, log } = context;
  const { market } = jobContext;
  const fields = toRecordFields(post);
  const { fingerprint } = fields.post;
  const { id } = await payments.pay<{ readonly id: string }>({
    ...fields,
    pay(account) {
      const funded = { body: post.description, reward: post.reward, files: new Map() };
      return postFunded({ ...jobContext, account }, funded, log);
    },
    isEarlierAttempt: (record) =>
      fields.names.length === 0 &&
      record.names.length === 0 &&
      !record.isAnswered &&
      record.post?.fingerprint === fingerprint &&
      !records.isForeign(record),
    async hasResult(record) {
      const job = await findJob(context, record);
      return job !== null && job.chain?.isTakenBack !== true;
    },
    async repeat(record, receipt) {
      const id = receipt === null ? `${record.result}` : readJobId(receipt);
      const isAnswered = record.result === id && run.answered.has(id);
      if (isAnswered || record.post?.fingerprint !== fingerprint) {
        const name = findSharedName(fields.names, record);
        refuseRepeat("job", name, `it is the job ${id}`, { id });
      }
      if (receipt !== null) await describe(market, id, record);
      return { id };
    },
  });
  // An error here would tell the client that its post has failed.
  const job = await market
    .call<Job>("GET /api/v1/jobs/:id", { params: { id } })
    .catch(() => ({ id, jobId: id }));
  if (post.disconnected?.aborted) return job;
  run.answered.add(id);
  const record = records.list().find(({ result }) => result === id);
  if (record !== undefined) void saveResult(context, { ...record, isAnswered: true }, job);
  return job;
}

/** A new development chain, or a reorganization, can give a record's id to another job. */
function isJobOf(market: Market, { post }: PaymentRecord, job: Job): boolean {
  return job.creator === market.address && job.deadline === post?.description.deadline;
}

async function findJob(
  { jobContext: { market }, records }: PostContext,
  record: PaymentRecord,
): Promise<Job | null> {
  const newest = records.list().find(({ result }) => result === record.result);
  if (record.result === null || newest?.hash !== record.hash) return null;
  try {
    const job = await market.call<Job>("GET /api/v1/jobs/:id", { params: { id: record.result } });
    return isJobOf(market, record, job) ? job : null;
  } catch (error) {
    if (error instanceof RefusedError && error.status === 404) return null;
    throw error;
  }
}

const jobCreated = AbiEvent.getSelector(AbiEvent.fromAbi(jobBookAbi, "JobCreated"));

function readJobId({ logs }: MinedTransaction): string {
  const id = logs.find(({ topics }) => topics[0] === jobCreated)?.topics[1];
  if (id === undefined) throw new Error("the job's transaction emitted no JobCreated event");
  return `c${BigInt(id)}`;
}

/** Has no effect on a job that has its description, or has ended without one. */
async function describe(market: Market, id: string, { post }: PaymentRecord): Promise<void> {
  const request = { params: { id }, body: post?.description };
  try {
    await waitUntilKnown(market, id, hashDescription(post?.description));
    await market.call("POST /api/v1/jobs/:id/description", request);
  } catch (error) {
    if (error instanceof RefusedError && error.code === "job.state") return;
    throw new Error(`${id} is funded, but has no description yet: ${describeError(error)}`);
  }
}

/** Describes the jobs that an adapter funded before it was killed. Sends no transaction, and never rejects. */
export async function finishInterruptedPosts(context: Omit<PostContext, "payments">) {
  const { jobContext, records, log } = context;
  for (const record of records.list()) {
    if (record.post === null || record.result !== null) continue;
    try {
      const receipt = await waitForReceipt(jobContext.rpc, record.hash as `0x${string}`, 0);
      if (receipt?.status !== "success") continue;
      const id = readJobId(receipt);
      await describe(jobContext.market, id, record);
      await saveResult(context, record, { id });
      log(`${id}: finished its post, which was interrupted`);
    } catch (error) {
      log(`could not finish an interrupted post: ${describeError(error)}`);
    }
  }
}

const pageSize = 200;

/** Reports funded jobs whose description is lost, such as those of an earlier release that was killed. Never rejects. */
export async function reportHalfPostedJobs(
  market: Pick<Market, "call" | "address">,
  log: PostContext["log"],
) {
  try {
    for (let skip = 0; ; skip += pageSize) {
      const page = { skip: `${skip}`, limit: `${pageSize}` };
      const query = { creator: market.address, status: "open", ...page };
      const jobs = await market.call<readonly Job[]>("GET /api/v1/jobs", { query });
      for (const { id, kind, isPostponed } of jobs) {
        if (kind !== null || isPostponed) continue;
        log(
          `${id} is funded, but has no description: "job cancel ${id}" and "job settle ${id}" with this --key refund it`,
        );
      }
      if (jobs.length < pageSize) return;
    }
  } catch (error) {
    log(`could not check for partly posted jobs: ${describeError(error)}`);
  }
}
