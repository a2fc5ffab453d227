/**
 * Tries one member after another until one serves a call. The library and the commands decide only here whether a call
 * may be sent again.
 *
 * Safety assumes: members remember a command's idempotency key, so that it takes effect only once, however often it is
 * sent. A write without a key is sent again only if it has certainly not run.
 */
import { describeError, type Outcome, UnansweredError } from "./errors.ts";
import type { Members } from "./members.ts";
import type { CallOptions, Request } from "./request.ts";
import { createTimeout, pause } from "./timeout.ts";

/** This member did not serve the call, but another member might. */
export type Failure = {
  readonly outcome: Outcome;
  readonly cause: unknown;
  /** Whether a retry at this member would fail too. The call ends once all members have failed in this way. */
  readonly isFinal: boolean;
  /** How long to wait before calling any member again. */
  readonly pauseMs?: number;
};

export type Attempt = {
  readonly member: string;
  /** Aborts at the end of the call's time, or with the caller's signal. */
  readonly signal: AbortSignal;
  /** The outcome of the earlier attempts. */
  readonly outcome: Outcome;
  readonly isFirstAtMember: boolean;
};

/** The random fraction added to each backoff, so that clients that were refused together do not retry together. */
const jitter = 0.25;

/**
 * @param attempt calls one member, and tells `members` how that went
 * @throws UnansweredError; the signal's reason; whatever `attempt` throws
 */
export async function tryMembers<Result>(
  members: Members,
  { kind, idempotencyKey }: Pick<Request, "kind" | "idempotencyKey">,
  { signal, timeoutMs = Number.POSITIVE_INFINITY }: CallOptions,
  attempt: (attempt: Attempt) => Promise<{ readonly result: Result } | Failure>,
): Promise<Result> {
  const timeout = createTimeout(timeoutMs, signal);
  const failures = new Map<string, Failure>();
  let outcome: Outcome = "definite";
  let cause: unknown;
  let pauseMs = 0;

  function giveUp(message: string): never {
    signal?.throwIfAborted();
    throw new UnansweredError(message, { outcome, idempotencyKey }, { cause });
  }

  function describe(member: string): string {
    const failure = failures.get(member);
    if (failure === undefined) return member;
    const reason = describeError(failure.cause);
    return reason.startsWith(member) ? reason : `${member} (${reason})`;
  }

  const describeAll = () => members.all().map(describe).join(", ");
  try {
    for (;;) {
      const { url: member, waitMs: backoffMs } = members.next();
      const waitMs = Math.max(backoffMs, pauseMs);
      await pause(waitMs * (1 + jitter * Math.random()), timeout.signal);
      pauseMs = 0;
      // Another member may have become known meanwhile.
      if (waitMs > 0) continue;
      const isFirstAtMember = !failures.has(member);
      const ended = await attempt({ member, signal: timeout.signal, outcome, isFirstAtMember });
      if ("result" in ended) return ended.result;
      ({ cause, pauseMs = 0 } = ended);
      if (kind !== "read" && ended.outcome === "indefinite") outcome = "indefinite";
      const mayHaveRun = kind === "write" && outcome === "indefinite";
      // An attempt that the timeout cut off is less informative than the previous one.
      if (!timeout.signal.aborted || isFirstAtMember || mayHaveRun) failures.set(member, ended);
      if (mayHaveRun) giveUp(`the call may have run, so it was not repeated: ${describe(member)}`);
      if (members.all().every((each) => failures.get(each)?.isFinal))
        giveUp(`no member can be called: ${describeAll()}`);
    }
  } catch (error) {
    if (error !== timeout.signal.reason) throw error;
    return giveUp(`no response in ${timeoutMs} ms from ${describeAll()}`);
  } finally {
    timeout.clear();
  }
}
