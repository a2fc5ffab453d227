/**
 * Remembers what the chain last said about the versions or the machines of workloads, so that they can renew their
 * certificates during an outage.
 *
 * While this member reads the chain, only its own reads decide. Otherwise the newest result counts that any member has
 * read within the grace period (memberReads.ts). Allowed subjects are read again in the background. So their results are
 * recent when an outage begins, and an outage does not bring back a subject that was removed before it.
 */
import { ClusterError } from "../../errors.ts";

export type KnownResultsOptions<Subject, Result> = {
  /** @throws ChainError */
  readonly read: (subject: Subject, purpose: "sign-in" | "refresh") => Promise<Result>;
  readonly isAllowed: (result: Result) => boolean;
  readonly toKey: (subject: Subject) => string;
  /** A group keeps its latest `groupSizeMax` subjects, which limits the background reads that one party can cause. */
  readonly toGroup: (subject: Subject) => string;
  readonly groupSizeMax: number;
  /** Sign-ins share a read for this long, so that the cost does not grow with the number of replicas. */
  readonly reuseMs: number;
  readonly refreshAfterMs: number;
  readonly graceMs: number;
  readonly canReadChain: () => boolean;
  /** Milliseconds of a monotonic clock. */
  readonly clockMs: () => number;
};

/** An entry with ages in place of times, for another member. */
export type SharedResult<Subject, Result> = {
  readonly subject: Subject;
  readonly signInAgeMs: number;
  readonly known: { readonly result: Result; readonly ageMs: number } | null;
};

export type KnownResults<Subject, Result> = {
  /** @throws ChainError if the chain cannot be read, unless the subject was allowed within the grace period */
  readForSignIn(subject: Subject): Promise<Result>;
  /** Call this after each read of the contract. */
  refresh(): Promise<void>;
  list(): readonly SharedResult<Subject, Result>[];
  /** @param askedMs when the list was requested, so that a delayed response makes nothing younger */
  merge(shared: readonly SharedResult<Subject, Result>[], askedMs: number): void;
};

type Entry<Subject, Result> = {
  readonly subject: Subject;
  signInMs: number;
  /** This member's last read, which may be in progress or have failed. */
  attempt: { readonly startedMs: number; readonly result: Promise<Result> } | null;
  /** The last read that succeeded, at any member. */
  known: { readonly startedMs: number; readonly result: Result } | null;
};

/** A running sidecar signs in three times an hour. Nothing is forgotten during an outage. */
const forgetAfterMs = 86_400_000;

export function createKnownResults<Subject, Result>(
  options: KnownResultsOptions<Subject, Result>,
): KnownResults<Subject, Result> {
  const { read, isAllowed, toKey, toGroup, clockMs } = options;
  type Known = Entry<Subject, Result>;
  const entries = new Map<string, Known>();
  const wasAllowed = ({ known }: Known) => known !== null && isAllowed(known.result);
  const isUnused = ({ signInMs }: Known) => clockMs() - signInMs > forgetAfterMs;

  function recordSignIn(subject: Subject, signInMs: number): Known {
    const entry = entries.get(toKey(subject)) ?? { subject, signInMs, attempt: null, known: null };
    entry.signInMs = Math.max(entry.signInMs, signInMs);
    entries.set(toKey(subject), entry);
    return entry;
  }

  /** Refused subjects go first, so that strangers cannot evict a serving app. */
  function evict(): void {
    const byValue = (a: Known, b: Known) =>
      Number(wasAllowed(b)) - Number(wasAllowed(a)) || b.signInMs - a.signInMs;
    for (const group of Map.groupBy(entries.values(), ({ subject }) => toGroup(subject)).values())
      for (const { subject } of group.sort(byValue).slice(options.groupSizeMax))
        entries.delete(toKey(subject));
  }

  function readShared(entry: Known, purpose: "sign-in" | "refresh"): Promise<Result> {
    const startedMs = clockMs();
    if (entry.attempt === null || startedMs - entry.attempt.startedMs >= options.reuseMs) {
      const result = read(entry.subject, purpose).then((result) => {
        recordResult(entry, { startedMs, result });
        return result;
      });
      entry.attempt = { startedMs, result };
    }
    return entry.attempt.result;
  }

  /** A refusal is not used in this way, because the owner may have allowed the subject since. */
  function findUsable({ known }: Known): Result | null {
    if (known === null || clockMs() - known.startedMs > options.graceMs) return null;
    return isAllowed(known.result) ? known.result : null;
  }

  return {
    async readForSignIn(subject) {
      const entry = recordSignIn(subject, clockMs());
      try {
        // Endpoints that hang would delay every renewal.
        const last = options.canReadChain() ? null : findUsable(entry);
        return last ?? (await readShared(entry, "sign-in"));
      } catch (error) {
        const last = error instanceof ClusterError ? findUsable(entry) : null;
        if (last === null) throw error;
        return last;
      } finally {
        evict();
      }
    },
    async refresh() {
      for (const [key, entry] of entries) if (isUnused(entry)) entries.delete(key);
      const isDue = ({ known }: Known) =>
        known === null ||
        (isAllowed(known.result) && clockMs() - known.startedMs >= options.refreshAfterMs);
      const due = [...entries.values()].filter(isDue);
      await Promise.allSettled(due.map((entry) => readShared(entry, "refresh")));
    },
    list: () =>
      [...entries.values()].map(({ subject, signInMs, known }) => ({
        subject,
        signInAgeMs: clockMs() - signInMs,
        known: known && { result: known.result, ageMs: clockMs() - known.startedMs },
      })),
    merge(shared, askedMs) {
      for (const { subject, signInAgeMs, known } of shared) {
        const entry = recordSignIn(subject, askedMs - signInAgeMs);
        if (known !== null)
          recordResult(entry, { startedMs: askedMs - known.ageMs, result: known.result });
      }
      evict();
    },
  };
}

function recordResult<Subject, Result>(
  entry: Entry<Subject, Result>,
  read: { readonly startedMs: number; readonly result: Result },
): void {
  if (entry.known === null || entry.known.startedMs <= read.startedMs) entry.known = read;
}
