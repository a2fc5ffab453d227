/**
 * A job's state machine: a pure function of the job and an event.
 *
 * Invariants: every non-final state has a transition for `ended`, which depends only on the chain's clock. So a reward
 * can never be stuck. Of the final states, only `confirmed` pays the worker in full. Final states have no transitions,
 * so a job ends exactly once.
 */
import {
  digestNames,
  digestResult,
  drawPayee,
  findAgreeingResults,
  hasTooMuchDissent,
  type Submission,
} from "./replication.ts";
import type { Job, Status } from "./schema.ts";

export type Event =
  /** The scheduler or the creator has offered the job to a worker. */
  | { readonly kind: "offered"; readonly worker: string; readonly reason?: string }
  | {
      readonly kind: "claimed";
      readonly worker: string;
      readonly fence: number;
      readonly isProven: boolean;
    }
  /** The worker has downloaded everything it needs, and has started the job. */
  | { readonly kind: "started" }
  | ({ readonly kind: "completed"; readonly isVerified: boolean } & Submission)
  | { readonly kind: "failed"; readonly error: string }
  | { readonly kind: "released" }
  /** The worker sent no heartbeat during its lease. */
  | { readonly kind: "lost" }
  /** The current state has timed out: the job's deadline, the review period or the dispute period is over. */
  | { readonly kind: "ended" }
  | { readonly kind: "confirmed"; readonly quality: number }
  | { readonly kind: "disputed"; readonly quality: number | null; readonly reason: string | null }
  /** Decisions of an arbiter. */
  | { readonly kind: "upheld"; readonly quality: number }
  | { readonly kind: "rejected"; readonly error: string }
  | { readonly kind: "cancelled" }
  /** The chain reverted the block with the job's funding, and has another job in its place. */
  | { readonly kind: "reverted" }
  /** After a restore: this cluster can no longer decide who gets the reward. */
  | { readonly kind: "voided"; readonly error: string };

export type Moment = {
  /** The leader's clock. Only leases use it. */
  readonly nowMs: number;
  /** The leader's term. */
  readonly term: number;
  /** The time of the newest confirmed block, in seconds. */
  readonly chainNow: number;
};

/** How long a worker may go without a heartbeat, and how long an offer is valid. */
export const leaseMs = 30_000;
const noLease = { leaseEndsMs: null, leaseTerm: null };
export const attemptsMax = 3;
/** Limits the length of `failedBy`, because anyone can create worker keys for free. */
const failedByMax = 100;
const passedByMax = attemptsMax * failedByMax;
/**
 * An arbiter has half a day to decide. Contracts of earlier releases wait one day for a proof, after which anybody can
 * trigger a refund to the creator. So this must stay below one day, however late the dispute began.
 */
export const disputeSeconds = 43_200;

/** The next status, or a function that computes it from the job after the event's changes. */
type Transition = Status | ((job: Job) => Status);
const retryOrFail = ({ failures }: Job): Status => (failures < attemptsMax ? "open" : "failed");
function statusAfterResult(job: Job): Status {
  if (findAgreeingResults(job) !== null) return "submitted";
  return hasTooMuchDissent(job) ? "failed" : "open";
}
const unfunded = { reverted: "cancelled", voided: "cancelled" } as const;

const transitions: Readonly<Record<Status, { readonly [Kind in Event["kind"]]?: Transition }>> = {
  open: {
    offered: "assigned",
    claimed: "preparing",
    cancelled: "cancelled",
    ended: "expired",
    ...unfunded,
  },
  assigned: {
    claimed: "preparing",
    released: "open",
    lost: "open",
    cancelled: "cancelled",
    ended: "expired",
    ...unfunded,
  },
  preparing: {
    started: "running",
    completed: statusAfterResult,
    released: "open",
    failed: retryOrFail,
    lost: retryOrFail,
    cancelled: "cancelled",
    ended: "expired",
    ...unfunded,
  },
  running: {
    completed: statusAfterResult,
    released: "open",
    failed: retryOrFail,
    lost: retryOrFail,
    cancelled: "cancelled",
    ended: "expired",
    ...unfunded,
  },
  // If the creator does not respond within the review period, the result is accepted.
  submitted: { confirmed: "confirmed", disputed: "disputed", ended: "confirmed", ...unfunded },
  // If no arbiter decides, it is unknown whether the work deserves payment, so `isHalved` splits the reward. If
  // creators got the whole reward back, they would dispute every result and never pay. If workers got all of it, they
  // would submit worthless results.
  disputed: { upheld: "confirmed", rejected: "failed", ended: "failed", ...unfunded },
  confirmed: {},
  cancelled: {},
  failed: {},
  expired: {},
};

/** The job after `event`; null if the event is impossible in its state. */
export function nextJobState(job: Job, event: Event, moment: Moment): Job | null {
  const transition = transitions[job.status][event.kind];
  if (transition === undefined) return null;
  const next = { ...job, ...changesForEvent(job, event, moment) };
  const status = typeof transition === "function" ? transition(next) : transition;
  const changed = { ...next, status };
  if (status === "open") return toOpenJob(changed);
  if (isHeld(changed)) return changed;
  return { ...changed, ...noLease, endsAt: computeDeadline(changed, moment) };
}

export function toOpenJob(job: Job): Job {
  return { ...job, status: "open", worker: null, fence: null, ...noLease, progress: 0 };
}

/** Whether the job is offered to a worker, or claimed by one. */
export function isHeld({ status }: Pick<Job, "status">): boolean {
  return status === "assigned" || status === "preparing" || status === "running";
}

export function isFinal({ status }: Pick<Job, "status">): boolean {
  return Object.keys(transitions[status]).length === 0;
}

/** Workers that have failed the job, or have submitted a result for it. */
export function listPastWorkers({ failedBy, answers }: Job): readonly string[] {
  return [...failedBy, ...answers.map(({ worker }) => worker)];
}

/** Workers that get no further offer, even if nobody else can do the job. */
export function listExhaustedWorkers({ failedBy, passedBy, answers }: Job): readonly string[] {
  const attemptsByWorker = Map.groupBy([...failedBy, ...passedBy], (worker) => worker);
  const exhaustedWorkers = [...attemptsByWorker].flatMap(([worker, { length }]) =>
    length >= attemptsMax ? [worker] : [],
  );
  return [...exhaustedWorkers, ...answers.map(({ worker }) => worker)];
}

/**
 * Returns the worker that may claim the job once more, although it gets no offer. This is a worker that lost its lease
 * for the first time, because it may just have restarted.
 */
export function findWorkerAllowedToRetry({
  failedBy,
  lastError,
}: Pick<Job, "lastError"> & { readonly failedBy: readonly string[] }): string | undefined {
  const lastFailedWorker = failedBy.at(-1);
  const isFirstFailure =
    lastFailedWorker !== undefined && failedBy.indexOf(lastFailedWorker) === failedBy.length - 1;
  return isFirstFailure && lastError === silenceError(lastFailedWorker)
    ? lastFailedWorker
    : undefined;
}

const silenceError = (worker: string | null) => `${worker} was silent for ${leaseMs / 1000} s`;

/** The event that is due by now, if any. */
export function findOverdueEvent(job: Job, { nowMs, chainNow }: Moment): Event | null {
  if (isFinal(job)) return null;
  if (chainNow >= job.endsAt) return { kind: "ended" };
  return job.leaseEndsMs !== null && nowMs >= job.leaseEndsMs ? { kind: "lost" } : null;
}

function computeDeadline({ status, endsAt, reviewSeconds }: Job, { chainNow }: Moment): number {
  if (status === "submitted") return chainNow + reviewSeconds;
  return status === "disputed" ? chainNow + disputeSeconds : endsAt;
}

/** A new lease, from a heartbeat or an offer. */
export function newLease({ nowMs, term }: Pick<Moment, "nowMs" | "term">) {
  return { leaseEndsMs: nowMs + leaseMs, leaseTerm: term };
}

function changesForEvent(job: Job, event: Event, moment: Moment): Partial<Job> {
  const currentWorkers = job.worker === null ? [] : [job.worker];
  const [failed, passed] = [
    [...job.failedBy, ...currentWorkers].slice(-failedByMax),
    [...job.passedBy, ...currentWorkers].slice(-passedByMax),
  ];
  const failures = job.failures + (job.isProven ? 1 : 0);
  switch (event.kind) {
    case "offered":
      return { worker: event.worker, ...newLease(moment) };
    case "claimed": {
      const { worker, fence, isProven } = event;
      const attempt = job.attempt + 1;
      return {
        worker,
        fence,
        isProven,
        attempt,
        ...newLease(moment),
        passedBy: [],
        wasPaused: job.paused,
      };
    }
    case "completed":
      return changesForResult(job, event, moment);
    case "failed":
      return { lastError: event.error, failedBy: failed, failures };
    case "lost":
      if (job.status === "assigned") return { passedBy: passed };
      return {
        failedBy: failed,
        failures,
        lastError: silenceError(job.worker),
      };
    case "released":
      // Count a release by an unproven worker as a failure. Otherwise an attacker with new keys could claim and release
      // the job forever.
      return job.status === "assigned" || job.isProven
        ? { passedBy: passed }
        : { failedBy: failed };
    case "ended":
      return changesForTimeout(job);
    case "confirmed":
    case "upheld":
      return { quality: event.quality };
    case "disputed":
      return { quality: event.quality, disputeReason: event.reason };
    case "rejected":
    case "voided":
      return { lastError: event.error };
    case "reverted":
      return { chain: null, lastError: "the chain took back the block that it was funded in" };
    case "started":
    case "cancelled":
      return {};
    default:
      return event satisfies never;
  }
}

function changesForResult(
  job: Job,
  event: Extract<Event, { kind: "completed" }>,
  { nowMs }: Moment,
): Partial<Job> {
  const { worker, replication } = job;
  if (worker === null) throw new Error(`${job.id} was completed by nobody`);
  const { result, exitCode, isVerified } = event;
  const answer = { worker, digest: digestResult(event), isVerified, ...digestNames(event) };
  const answers = [...job.answers, answer];
  const agreeingResults = findAgreeingResults({ answers, replication });
  // The result stays secret until enough workers agree, so that no worker can copy it, and the creator cannot get it
  // without paying.
  if (agreeingResults !== null) {
    return {
      answers,
      worker: drawPayee(agreeingResults, nowMs),
      result: [...result],
      exitCode,
      progress: 100,
    };
  }
  if (!hasTooMuchDissent({ answers, replication })) return { answers };
  const lastError = `of ${answers.length} workers no ${replication} came to the same result`;
  return { answers, lastError };
}

function changesForTimeout({ status }: Job): Partial<Job> {
  if (status === "submitted") return {};
  if (status === "disputed") return { isHalved: true, lastError: "no arbiter decided in time" };
  return { lastError: `it was still ${status} at its deadline` };
}
