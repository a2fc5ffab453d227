/** Adds to our responses the field names and formats that VeriFrame and Fog Compute clients read. */
import { inBothCases } from "../../../../node/src/http/routes/snakeCaseResponses.ts";
import type { toJobView } from "../../../../node/src/optional/jobs/views.ts";
import type { Worker } from "../../../../node/src/optional/market/workers.ts";
import type { ChainEvent } from "../../../../node/src/services/events/tables.ts";

type Job = ReturnType<typeof toJobView>;

/** Other paths return users' files or user-defined field names, which must not be converted. */
export const isLegacyPath = (path: string): boolean =>
  /^\/api\/(?!v1\/)|^\/api\/v1\/(jobs|workers|events)(\/|$)/.test(path);

type Statuses = Readonly<Record<string, string>>;

/** @param statuses the client's names for the statuses of jobs */
export function toLegacyResponse(
  path: string,
  body: unknown,
  statuses: Statuses = legacyStatuses(path),
): unknown {
  const convert = (item: unknown) => inBothCases(withLegacyFields(item, statuses));
  return Array.isArray(body) ? body.map(convert) : convert(body);
}

function withLegacyFields(body: unknown, statuses: Statuses): unknown {
  if (typeof body !== "object" || body === null) return body;
  if ("submittedBy" in body) return toLegacyJob(body as Job, statuses);
  if ("registeredMs" in body) return toLegacyWorker(body as Worker);
  return "logIndex" in body ? toLegacyEvent(body as ChainEvent) : body;
}

export const toIsoTime = (ms: number): string | null => new Date(ms).toJSON();

export const completedStatuses = { submitted: "completed", confirmed: "completed" };
/** VeriFrame has no status for a running job. */
export const veriframeStatuses: Statuses = {
  ...completedStatuses,
  preparing: "assigned",
  running: "assigned",
};

function legacyStatuses(path: string): Statuses {
  // A job that is offered to a worker is shown as open, because the client still has to assign it.
  if (path.endsWith("/available")) return { assigned: "open" };
  return path.startsWith("/api/v1/") ? veriframeStatuses : completedStatuses;
}

function toLegacyJob(job: Job, statuses: Statuses) {
  const [asset = null, result = null] = [job.inputs[0], job.result[0]];
  return {
    ...job,
    jobId: job.id,
    status: statuses[job.status] ?? job.status,
    deadline: toIsoTime(job.deadline * 1_000),
    chain_job_id: job.chain && Number(job.chain.id),
    creator_address: job.creator,
    worker_address: job.worker,
    worker_id: job.worker,
    asset_cid_part1: asset,
    full_asset_cid: asset,
    result_cid: result,
    result_cid_part1: result,
    full_result_cid: result,
    // Legacy clients expect a number, which may be rounded. `reward` is exact.
    reward_amount: Number(job.reward),
    quality_score: job.quality,
    created_at: toIsoTime(job.createdMs),
  };
}

function toLegacyWorker(worker: Worker) {
  return {
    ...worker,
    id: worker.address,
    contact_info: worker.contact,
    registered_at: toIsoTime(worker.registeredMs),
    last_seen: toIsoTime(worker.lastSeenMs),
  };
}

function toLegacyEvent(event: ChainEvent) {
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
