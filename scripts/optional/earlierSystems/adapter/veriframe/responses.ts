/** Adds the fields that only VeriFrame's clients read to jobs, their events and their statistics. */
import type { z } from "zod";
import type { HistoryEntry } from "../../../../../node/src/optional/jobs/schema.ts";
import type { overview } from "../../../../../node/src/optional/jobs/totals.ts";
import type { Market } from "../../../jobs/worker/market.ts";
import { toIsoTime, toLegacyResponse, veriframeStatuses } from "../legacyResponses.ts";
import type { Job, Posts } from "../posts.ts";

export type Totals = z.output<typeof overview>;
type Reader = Pick<Market, "call">;
type Times = { readonly assigned_at: string | null; readonly completed_at: string | null };

const unknownTimes: Times = { assigned_at: null, completed_at: null };
const cachedTimesMax = 10_000;
const concurrentReadsMax = 8;

/** @returns a function that converts a member's response; it returns undefined for paths that it does not know */
export function createResponseConverter(market: Reader, posts: Pick<Posts, "readChainJobIds">) {
  /** Keyed by the job and the length of its history, so an entry never becomes outdated. */
  const cachedTimes = new Map<string, Times>();

  /** The times are null if the history cannot be read, because the response may be that of a successful write. */
  async function findTimes({ id, worker, createdMs, events }: Job): Promise<Times> {
    if (worker === null) return unknownTimes;
    const key = `${id}/${createdMs}/${events}`;
    const cached = cachedTimes.get(key);
    if (cached !== undefined) return cached;
    const history = await market
      .call<readonly HistoryEntry[]>("GET /api/v1/jobs/:id/events", { params: { id } })
      .catch(() => []);
    if (history.length < events) return unknownTimes;
    const times = toTimes(history.slice(0, events).filter(({ atMs }) => atMs >= createdMs));
    if (cachedTimes.size >= cachedTimesMax) cachedTimes.clear();
    cachedTimes.set(key, times);
    return times;
  }

  async function convertJobs(path: string, jobs: readonly Job[]): Promise<readonly object[]> {
    const findChainJobId = posts.readChainJobIds();
    const convert = async (job: Job) => {
      const chainJobId = findChainJobId(job);
      return {
        ...(toLegacyResponse(path, job) as object),
        ...(chainJobId !== null && { chain_job_id: chainJobId }),
        // An offer is shown as an open job there.
        ...(path.endsWith("/available") ? unknownTimes : await findTimes(job)),
        required_capabilities: toRequiredCapabilities(job),
      };
    };
    const converted: object[] = [];
    for (let start = 0; start < jobs.length; start += concurrentReadsMax) {
      const batch = jobs.slice(start, start + concurrentReadsMax);
      converted.push(...(await Promise.all(batch.map(convert))));
    }
    return converted;
  }

  return async (path: string, body: unknown): Promise<unknown> => {
    if (!/^\/api\/v1\/(jobs|workers)(\/|$)/.test(path)) return undefined;
    if (isJob(body)) return (await convertJobs(path, [body]))[0];
    if (Array.isArray(body) && body.every(isJob)) return await convertJobs(path, body);
    return undefined;
  };
}

const isJob = (value: unknown): value is Job =>
  typeof value === "object" && value !== null && "submittedBy" in value;

/** A job is assigned when it stops being open, for the last time if there were several attempts. */
function toTimes(history: readonly HistoryEntry[]): Times {
  const toTime = (entry?: HistoryEntry) => (entry === undefined ? null : toIsoTime(entry.atMs));
  return {
    assigned_at: toTime(history.findLast(({ from }) => from === "open")),
    completed_at: toTime(history.findLast(({ to }) => to === "submitted")),
  };
}

/** JSON text, in a form that a post accepts. */
function toRequiredCapabilities({ requirements }: Job): string | null {
  if (requirements === null) return null;
  const { cpu, memoryMb, gpuModel, vramMb } = requirements;
  const gpu = { gpu_model: gpuModel ?? undefined, vram_mb: vramMb || undefined };
  return JSON.stringify({ cpu, memory_mb: memoryMb, ...gpu });
}

/** VeriFrame's names for the events that it has too. The others keep their names. */
const eventTypes: Readonly<Record<string, string>> = { funded: "created", claimed: "assigned" };

/** @param history all of the job's events, oldest first */
export function toJobEvents(jobId: string, history: readonly HistoryEntry[]) {
  return history.map((entry, index) => {
    const { from, to, event, by, worker, attempt, error, atMs } = entry;
    return {
      ...entry,
      id: `${jobId}/${index + 1}`,
      job_id: jobId,
      event_type: eventTypes[event] ?? event,
      timestamp: toIsoTime(atMs),
      actor_address: by,
      event_data: JSON.stringify({ from, to, worker, attempt, error }),
    };
  });
}

const nativeCoin = `0x${"0".repeat(40)}`;
const dayMs = 86_400_000;

export async function toJobStatistics(market: Reader, totals: Totals) {
  const { jobs, byStatus, escrowed, paid, refunded } = totals;
  const counts: Record<string, number> = {};
  for (const [status, count] of Object.entries(byStatus)) {
    const name = veriframeStatuses[status] ?? status;
    counts[name] = (counts[name] ?? 0) + count;
  }
  const rewards = [escrowed, paid, refunded].reduce(
    (sum, byToken) => sum + BigInt(byToken[nativeCoin] ?? 0),
    0n,
  );
  return {
    ...totals,
    total_jobs: jobs,
    jobs_by_status: counts,
    /** In wei. Rewards in tokens count as zero. */
    average_reward: `${jobs === 0 ? 0n : rewards / BigInt(jobs)}`,
    jobs_last_24h: jobs - (await countJobsBefore(market, jobs, Date.now() - dayMs)),
  };
}

/** A binary search in the list of jobs, which is in the order of creation. */
async function countJobsBefore(market: Reader, total: number, timeMs: number): Promise<number> {
  let [low, high] = [0, total];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const query = { skip: `${middle}`, limit: "1" };
    const [job] = await market.call<readonly Job[]>("GET /api/v1/jobs", { query });
    if (job !== undefined && job.createdMs < timeMs) low = middle + 1;
    else high = middle;
  }
  return low;
}
