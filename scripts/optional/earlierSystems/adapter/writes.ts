/** Translates each write of a VeriFrame or Fog Compute client into signed calls. The adapter signs nothing else. */
import type { z } from "zod";
import { cid } from "../../../../node/src/optional/jobs/schema.ts";
import { describeError } from "../../../lib/failure.ts";
import { requireRightClock } from "../../jobs/clockCheck.ts";
import type { SigningJobsOptions } from "../../jobs/open.ts";
import type { JobContext } from "../../jobs/post.ts";
import type { Market } from "../../jobs/worker/market.ts";
import * as fields from "./fields.ts";
import {
  type Change,
  type Fields,
  joinCid,
  parseFields,
  refuse,
  toCapabilities,
} from "./fields.ts";
import type { Leases } from "./leases.ts";
import type { Payments } from "./payments.ts";
import type { Job, Posts } from "./posts.ts";
import type { Program } from "./program.ts";

/**
 * @param id the path's parameter, if it has one
 * @param key the call's `Idempotency-Key`
 */
export type WriteHandler = (
  input: Fields,
  id: string,
  key?: string,
  client?: Client,
) => Promise<object>;

type Client = {
  /** The call's header of that name. */
  readonly authorization: string | undefined;
  /** Aborts if the client disconnects before it has the response. */
  readonly disconnected: AbortSignal;
};

export type Adapter = {
  readonly jobContext: JobContext;
  readonly options: SigningJobsOptions;
  readonly program: Program;
  readonly leases: Pick<Leases, "renew">;
  readonly payments: Pick<Payments, "payOnce">;
  readonly posts: Posts;
  readonly log: (sentence: string) => void;
};

/** The time allowed for jobs that name no deadline. Jobs of the slowest tier start within a day. */
const defaultDeadlineSeconds = 2 * 86_400;
const reviewSeconds = 3_600;

/** @returns the handlers, by route */
export function createWriteHandlers(adapter: Adapter): Readonly<Record<string, WriteHandler>> {
  return {
    ...workerWrites(adapter),
    "POST /api/v1/jobs": createPostHandler(adapter),
    "PUT /api/jobs/:id/status": createStatusHandler(adapter),
  };
}

/** @param status replaces the status in the request */
export function createStatusHandler(adapter: Adapter, status?: string): WriteHandler {
  return defineWrite(fields.change, (input, id) =>
    changeJobStatus(adapter, id, { ...input, status: status ?? input.status }),
  );
}

/** Drops null fields before parsing, because legacy clients send null for a field without a value. */
export function defineWrite<Schema extends z.ZodObject>(
  schema: Schema,
  run: (input: z.output<Schema>, id: string, key?: string, client?: Client) => Promise<object>,
): WriteHandler {
  return async (input, id, key, client) => {
    const nonNullEntries = Object.entries(input).filter(([, value]) => value !== null);
    const ignored = nonNullEntries.flatMap(([name]) =>
      Object.hasOwn(schema.shape, name) ? [] : name,
    );
    const parsed = parseFields(schema, Object.fromEntries(nonNullEntries));
    const result = await run(parsed, id, key, client);
    return { ...result, success: true, ...(ignored.length > 0 && { ignored }) };
  };
}

export function requireOwnAddress({ address }: Market, name: string, input = address): void {
  if (input.toLowerCase() === address) return;
  refuse(403, "address.foreign", `${name}: expected the adapter's own, ${address}, got ${input}`);
}

export function registerWorker(
  { jobContext: { market }, program }: Adapter,
  hardware: Parameters<typeof toCapabilities>[0],
  extraFields: object,
): Promise<object> {
  const kinds = { docker: program.module === undefined, wasm: program.module !== undefined };
  const capabilities = { ...toCapabilities(hardware), ...kinds };
  return market.signedCall("POST /api/v1/workers/register", { capabilities, ...extraFields });
}

function workerWrites(adapter: Adapter): Readonly<Record<string, WriteHandler>> {
  const { market } = adapter.jobContext;
  return {
    "POST /api/v1/workers/register": defineWrite(fields.worker, (input) => {
      requireOwnAddress(market, "address", input.address);
      const hardware = { ...input.hardware_specs, ...input.capabilities };
      return registerWorker(adapter, hardware, { contact: input.contact_info });
    }),
    "POST /api/v1/workers/heartbeat": defineWrite(
      fields.worker.pick({ address: true }),
      (input) => {
        requireOwnAddress(market, "address", input.address);
        return market.signedCall("POST /api/v1/workers/heartbeat");
      },
    ),
  };
}

export function createPostHandler({
  jobContext,
  program: { image, module },
  posts,
}: Adapter): WriteHandler {
  const { market } = jobContext;
  return defineWrite(fields.job, async (input, _id, key, client) => {
    requireOwnAddress(market, "creator_address", input.creator_address);
    if (image === undefined && module === undefined) {
      refuse(
        409,
        "program.none",
        "jobs have no program to run: start the adapter with --image or --module",
      );
    }
    const description = {
      ...(module === undefined ? { kind: "docker", image } : { kind: "wasm", module }),
      inputs: readAsset(input),
      requirements: toCapabilities({
        cpu: input.cpu_required,
        memory_mb: input.memory_required,
        gpu: Boolean(input.gpu_required),
        ...input.required_capabilities,
        ...input.requirements,
      }),
      deadline: input.deadline ?? (await chooseDeadline(market)),
      minReputation: input.min_reputation,
      tier: input.sla_tier,
      reviewSeconds,
    };
    return await posts.post({
      description,
      reward: input.reward_amount ?? input.reward ?? 0n,
      hasDefaultDeadline: input.deadline === undefined,
      chainJobId: input.chain_job_id ?? null,
      idempotencyKey: key ?? null,
      disconnected: client?.disconnected,
    });
  });
}

/** The cluster would refuse an invalid CID too, but under a field name that the client does not know. */
function readAsset(input: z.output<typeof fields.job>): readonly string[] {
  const cids = joinCid(input.asset_cid, input.asset_cid_part1, input.asset_cid_part2);
  if (cids.every((text) => cid.safeParse(text).success)) return cids;
  const name = input.asset_cid === undefined ? "asset_cid_part1 and asset_cid_part2" : "asset_cid";
  return refuse(400, "request.invalid", `${name}: expected a CID, as returned by an upload`);
}

async function chooseDeadline(market: Market): Promise<number> {
  await requireRightClock(market).catch((error: unknown) =>
    refuse(503, "clock.wrong", describeError(error)),
  );
  return Math.floor(Date.now() / 1_000) + defaultDeadlineSeconds;
}

const fetchJob = (market: Market, id: string): Promise<Job> =>
  market.call("GET /api/v1/jobs/:id", { params: { id } });

/** A status change translates to different calls for the job's creator and for its worker. The adapter may be both. */
async function changeJobStatus(
  { jobContext: { market }, leases }: Adapter,
  jobId: string,
  input: Change,
) {
  const job = await fetchJob(market, jobId);
  const { id } = job;
  const { status, worker_address: worker = market.address, quality_score: quality } = input;
  const isCreator = job.creator === market.address;
  const isClaimed = job.worker === market.address && job.fence !== null;
  const setStatus = (newStatus: string | undefined, extraFields: object = {}) =>
    market.signedCall<Job>(
      "PUT /api/jobs/:id/status",
      { status: newStatus, ...extraFields },
      { id },
    );
  /** Sets the status as the job's worker. Claims the job first if it is not claimed yet. */
  async function asWorker(newStatus: string, extraFields: object = {}): Promise<Job> {
    requireOwnAddress(market, "worker_address", worker);
    const { fence } = isClaimed ? job : await setStatus("preparing");
    if (fence !== null) leases.renew(id, fence);
    return await setStatus(newStatus, { fence, ...extraFields });
  }

  if (
    isCreator &&
    job.status === "paused" &&
    ["open", "pending", "running"].includes(status ?? "")
  ) {
    return await setStatus(status);
  }
  switch (status) {
    case "assigned":
    case "preparing":
    case "running": {
      const isAdapterWorker = worker.toLowerCase() === market.address;
      if (!isAdapterWorker || (isCreator && job.status === "open"))
        await setStatus("assigned", { worker });
      if (isAdapterWorker) await asWorker("running");
      return await fetchJob(market, id);
    }
    case "completed":
    case "submitted": {
      const result = joinCid(input.result_cid, input.result_cid_part1, input.result_cid_part2);
      const isSubmitted = job.status === "submitted" || job.status === "confirmed";
      if (isSubmitted && result.length > 0 && result.join() !== job.result.join()) {
        refuse(409, "result.other", `expected the result that was submitted, ${job.result.join()}`);
      }
      if (isSubmitted && !isCreator)
        requireOwnAddress(market, "the job's worker", job.worker ?? "");
      const submittedJob = isSubmitted ? job : await asWorker("completed", { result, exitCode: 0 });
      const isRated = isCreator && quality !== undefined && submittedJob.status === "submitted";
      return isRated ? await setStatus("confirmed", { quality }) : submittedJob;
    }
    case "failed":
      return await asWorker(status, { error: input.error ?? "its worker gave no reason" });
    case "open":
    case "pending":
      return await (isClaimed ? asWorker(status) : setStatus(status));
    case "confirmed":
    case "disputed":
      return await setStatus(status, { quality });
    case "expired":
      return await market.call<Job>("POST /api/v1/jobs/:id/expire", { params: { id } });
    default:
      return await setStatus(status);
  }
}
