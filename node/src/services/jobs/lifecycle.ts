/**
 * A job's state machine: a pure function of the job and an event.
 *
 * Invariants: every state that is not final has a transition for `ended`, which depends on the chain's clock alone. So
 * money is never trapped in a state. Of the final states only `confirmed` pays the worker in full, and none can be
 * left: a job ends once.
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
  /** The plan or the creator has offered it to a worker. */
  | { readonly kind: "offered"; readonly worker: string; readonly reason?: string }
  | {
      readonly kind: "claimed";
      readonly worker: string;
      readonly fence: number;
      readonly isProven: boolean;
    }
  /** The worker has everything it needs. */
  | { readonly kind: "started" }
  | ({ readonly kind: "completed"; readonly isVerified: boolean } & Submission)
  | { readonly kind: "failed"; readonly error: string }
  | { readonly kind: "released" }
  /** The worker sent no heartbeat during its lease. */
  | { readonly kind: "lost" }
  /** The time of the state is over: the deadline, or the time for the review or the dispute. */
  | { readonly kind: "ended" }
  | { readonly kind: "confirmed"; readonly quality: number }
  | { readonly kind: "disputed"; readonly quality: number | null; readonly reason: string | null }
  /** Decisions of an arbiter. */
  | { readonly kind: "upheld"; readonly quality: number }
  | { readonly kind: "rejected"; readonly error: string }
  | { readonly kind: "cancelled" }
  /** The chain reverted the block with the job's funding, and has another job in its place. */
  | { readonly kind: "reverted" };

export type Moment = {
  /** The leader's clock. Only leases use it. */
  readonly nowMs: number;
  /** The leader's term. */
  readonly term: number;
  /** The time of the newest confirmed block, in seconds. */
  readonly chainNow: number;
};

/** How long a worker may be silent, and how long an offer stands. */
export const leaseMs = 30_000;
const noLease = { leaseEndsMs: null, leaseTerm: null };
export const attemptsMax = 3;
/** Creating keys costs nothing, so the list must not grow with them. */
const failedByMax = 100;
/**
 * An arbiter has half a day. Contracts of earlier releases wait a day for a proof, then anybody can have the creator
 * refunded. So it must be less than a day, however late the dispute began.
 */
export const disputeSeconds = 43_200;

/** The next status. A function gets the job as it is after the event. */
type Transition = Status | ((job: Job) => Status);
const retryOrFail = ({ failures }: Job): Status => (failures < attemptsMax ? "open" : "failed");
function statusAfterResult(job: Job): Status {
  if (findAgreeingResults(job) !== null) return "submitted";
  return hasTooMuchDissent(job) ? "failed" : "open";
}
const reverted = { reverted: "cancelled" } as const;

const transitions: Readonly<Record<Status, { readonly [Kind in Event["kind"]]?: Transition }>> = {
  open: {
    offered: "assigned",
    claimed: "preparing",
    cancelled: "cancelled",
    ended: "expired",
    ...reverted,
  },
  assigned: {
    claimed: "preparing",
    released: "open",
    lost: "open",
    cancelled: "cancelled",
    ended: "expired",
    ...reverted,
  },
  preparing: {
    started: "running",
    completed: statusAfterResult,
    released: "open",
    failed: retryOrFail,
    lost: retryOrFail,
    cancelled: "cancelled",
    ended: "expired",
    ...reverted,
  },
  running: {
    completed: statusAfterResult,
    released: "open",
    failed: retryOrFail,
    lost: retryOrFail,
    cancelled: "cancelled",
    ended: "expired",
    ...reverted,
  },
  // A creator who says nothing in time accepts the result.
  submitted: { confirmed: "confirmed", disputed: "disputed", ended: "confirmed", ...reverted },
  // If no arbiter decides, it is unknown whether the work deserves its pay, so `isHalved` splits the reward. If the
  // creator got it all, it would dispute all work and never pay. If the worker did, it would submit rubbish.
  disputed: { upheld: "confirmed", rejected: "failed", ended: "failed", ...reverted },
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
  if (status === "open") {
    return { ...changed, worker: null, fence: null, ...noLease, progress: 0 };
  }
  if (isHeld(changed)) return changed;
  return { ...changed, ...noLease, endsAt: computeDeadline(changed, moment) };
}

/** Whether a worker has the job, or an offer of it. */
export function isHeld({ status }: Pick<Job, "status">): boolean {
  return status === "assigned" || status === "preparing" || status === "running";
}

export function isFinal({ status }: Pick<Job, "status">): boolean {
  return Object.keys(transitions[status]).length === 0;
}

/** Workers that failed at it, or have submitted a result. */
export function listPastWorkers({ failedBy, answers }: Job): readonly string[] {
  return [...failedBy, ...answers.map(({ worker }) => worker)];
}

/** Workers that get no further offer, even if nobody else can do the job. */
export function listExhaustedWorkers({ failedBy, passedBy, answers }: Job): readonly string[] {
  const turns = Map.groupBy([...failedBy, ...passedBy], (worker) => worker);
  const tooOften = [...turns].flatMap(([worker, { length }]) =>
    length >= attemptsMax ? [worker] : [],
  );
  return [...tooOften, ...answers.map(({ worker }) => worker)];
}

/** The worker that may claim the job once more, though it gets no offer: it may only have restarted. */
export function findWorkerAllowedToRetry({
  failedBy,
  lastError,
}: Pick<Job, "lastError"> & { readonly failedBy: readonly string[] }): string | undefined {
  const last = failedBy.at(-1);
  const isFirstTime = last !== undefined && failedBy.indexOf(last) === failedBy.length - 1;
  return isFirstTime && lastError === silenceError(last) ? last : undefined;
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
  const had = job.worker === null ? [] : [job.worker];
  const [failed, passed] = [
    [...job.failedBy, ...had].slice(-failedByMax),
    [...job.passedBy, ...had],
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
      // New keys could otherwise take it and give it back for ever.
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
  const same = findAgreeingResults({ answers, replication });
  // The result stays secret until then: no worker can copy it, and the creator cannot get it without paying.
  if (same !== null) {
    return {
      answers,
      worker: drawPayee(same, nowMs),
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
