/** Gives answers the names and forms that clients of earlier systems read, beside our own. */
import { inBothCases } from "../../../node/src/http/routes/snakeCaseAnswers.ts";
import type { ChainEvent } from "../../../node/src/services/events/tables.ts";
import type { viewOf } from "../../../node/src/services/jobs/views.ts";
import type { Worker } from "../../../node/src/services/workers/schema.ts";

type Job = ReturnType<typeof viewOf>;

/** Other paths answer with users' files, or with users' own names. */
export const isEarlierPath = (path: string): boolean =>
  /^\/api\/(?!v1\/)|^\/api\/v1\/(jobs|workers|events)(\/|$)/.test(path);

/** Fog Compute's lists come in an object, under the last word of their path. */
const wrapped = /^\/api\/(?:scheduler\/(jobs|nodes)|idle-compute\/(devices))$/;

export function earlierAnswer(path: string, own: unknown): unknown {
  const shown = (item: unknown) => inBothCases(withEarlierFields(path, item));
  if (!Array.isArray(own)) return shown(own);
  const name = wrapped.exec(path)?.slice(1).join("");
  return name === undefined ? own.map(shown) : { [name]: own.map(shown), total: own.length };
}

function withEarlierFields(path: string, own: unknown): unknown {
  if (typeof own !== "object" || own === null) return own;
  if ("submittedBy" in own) return earlierJob(path, own as Job);
  if ("registeredMs" in own) return earlierWorker(own as Worker);
  if ("hoursByDay" in own && "address" in own) return { ...own, id: own.address };
  return "logIndex" in own ? earlierEvent(own as ChainEvent) : own;
}

const timeOf = (ms: number): string | null => new Date(ms).toJSON();

const completed = { submitted: "completed", confirmed: "completed" };
/** VeriFrame has no word for a job that runs, and Fog Compute calls an open one pending. */
function statusesAt(path: string): Readonly<Record<string, string>> {
  // An offer waits for the client to assign the job.
  if (path.endsWith("/available")) return { assigned: "open" };
  if (path.startsWith("/api/v1/"))
    return { ...completed, preparing: "assigned", running: "assigned" };
  return path.startsWith("/api/scheduler/") ? { ...completed, open: "pending" } : completed;
}

function earlierJob(path: string, job: Job) {
  const [asset = null, result = null] = [job.inputs[0], job.result[0]];
  return {
    ...job,
    jobId: job.id,
    status: statusesAt(path)[job.status] ?? job.status,
    deadline: timeOf(job.deadline * 1_000),
    chain_job_id: job.chain && Number(job.chain.id),
    creator_address: job.creator,
    worker_address: job.worker,
    worker_id: job.worker,
    asset_cid_part1: asset,
    full_asset_cid: asset,
    result_cid: result,
    result_cid_part1: result,
    full_result_cid: result,
    // Those clients expect a number, which may be rounded. `reward` is exact.
    reward_amount: Number(job.reward),
    quality_score: job.quality,
    created_at: timeOf(job.createdMs),
  };
}

function earlierWorker(worker: Worker) {
  return {
    ...worker,
    id: worker.address,
    contact_info: worker.contact,
    registered_at: timeOf(worker.registeredMs),
    last_seen: timeOf(worker.lastSeenMs),
  };
}

function earlierEvent(event: ChainEvent) {
  return {
    ...event,
    id: `${event.source}/${event.nth}`,
    event_name: event.name,
    event_data: JSON.stringify(event.args),
    event_index: event.logIndex,
    contract_address: event.contract,
    block_number: event.block,
    transaction_hash: event.transaction,
  };
}
