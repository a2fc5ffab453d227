/**
 * Calls one member after another until one responds, always with the same idempotency key.
 *
 * Safety assumes: members remember the key, so that a command takes effect only once, however often it is sent. A write
 * without a key is sent again only if it has certainly not run.
 */
import { maySendAgain } from "./callKind.ts";
import type { Discover } from "./discovery.ts";
import {
  type CallError,
  DoNotRetryError,
  describeError,
  hasFailedToConnect,
  type Outcome,
  type Problem,
  RefusedError,
  RelayError,
  UnansweredError,
} from "./errors.ts";
import type { Members } from "./members.ts";
import { isForeign, isRetryable, parseRetryAfterMs, readProblem } from "./problem.ts";
import type { CallOptions, Request } from "./request.ts";
import { createTimeout, pause, runUntilAborted } from "./timeout.ts";

export type Connection = {
  readonly members: Members;
  readonly discover: Discover;
  readonly send: Send;
  readonly token: () => string | undefined | Promise<string | undefined>;
  /** The default, for calls without their own timeout. */
  readonly timeoutMs: number;
  /** The default for an anchored call or a raw route's write, which is sent only once. */
  readonly onceTimeoutMs: number;
};

/** @param path including the query */
export type Send = (member: string, path: string, init: RequestInit) => Promise<Response>;

type AttemptResult<Result> =
  | { readonly kind: "succeeded"; readonly result: Result }
  | { readonly kind: "refused"; readonly problem: Problem }
  | {
      readonly kind: "failed";
      readonly outcome: Outcome;
      /** The error with which the attempt failed. */
      readonly cause: unknown;
      /** How long to wait before calling any member again. */
      readonly pauseMs: number;
      /** Whether a retry at this member would fail too. */
      readonly isFinal: boolean;
    };

/** A working member responds within 5 s, at least with an error. */
const attemptTimeoutMs = 6_000;
/** The random fraction added to each backoff, so that clients that were refused together do not retry together. */
const jitter = 0.25;
const keyUnsupported = "idempotency.unsupported";

/**
 * @param read reads the result from a response, within the attempt's timeout
 * @throws RefusedError, UnansweredError; or the signal's reason
 */
export async function callWithRetries<Result>(
  connection: Connection,
  firstRequest: Request,
  { signal, timeoutMs: ownTimeoutMs }: CallOptions,
  read: (response: Response, member: string) => Result | Promise<Result>,
): Promise<Result> {
  let request = firstRequest;
  let { idempotencyKey } = request;
  let timeoutMs = ownTimeoutMs ?? connection.timeoutMs;
  let timeout = createTimeout(timeoutMs, signal);
  let outcome: Outcome = "definite";
  let [cause, pauseMs]: [unknown, number] = [undefined, 0];
  const reasons = new Map<string, string>();
  const permanentlyFailed = new Set<string>();
  const describeFailures = () =>
    connection.members.all().map((url) => {
      const reason = reasons.get(url);
      if (reason === undefined) return url;
      return reason.startsWith(`${url} `) ? reason : `${url} (${reason})`;
    });
  try {
    for (;;) {
      const { url, waitMs: inMs } = connection.members.next();
      const waitMs = Math.max(inMs, pauseMs);
      await pause(waitMs * (1 + jitter * Math.random()), timeout.signal);
      pauseMs = 0;
      // Another member may have become known meanwhile.
      if (waitMs > 0) continue;
      cause = new Error("still waiting for the token");
      const token = await runUntilAborted(timeout.signal, connection.token).catch(
        (error: unknown) => {
          if (error === timeout.signal.reason) throw error;
          const message = `could not get a token: ${error}`;
          throw new UnansweredError(message, { outcome, idempotencyKey }, { cause: error });
        },
      );
      const context = {
        ...connection,
        token,
        signal: timeout.signal,
        isFirstAtMember: !reasons.has(url),
      };
      const attemptResult = await attemptCall(context, request, url, read);
      if (attemptResult.kind === "succeeded") return attemptResult.result;
      if (attemptResult.kind === "refused") {
        const { problem } = attemptResult;
        // An earlier attempt may have reached a version of the service that takes a key.
        const mayDropKey = idempotencyKey !== null && !request.hasOwnKey && outcome === "definite";
        if (problem.code !== keyUnsupported || !mayDropKey)
          throw toRefusedError(problem, { outcome, idempotencyKey });
        // Only members know that a route is raw or anchored, and so takes no key.
        idempotencyKey = null;
        request = { ...request, kind: "write", idempotencyKey };
        if (ownTimeoutMs === undefined && connection.onceTimeoutMs > timeoutMs) {
          timeout.clear();
          timeoutMs = connection.onceTimeoutMs;
          timeout = createTimeout(timeoutMs, signal);
        }
        continue;
      }
      if (request.kind !== "read" && attemptResult.outcome === "indefinite") outcome = "indefinite";
      ({ cause, pauseMs } = attemptResult);
      if (!maySendAgain(request.kind, outcome)) {
        signal?.throwIfAborted();
        const message = `the call may have run, so it was not repeated: ${url} (${describeError(cause)})`;
        throw new UnansweredError(message, { outcome, idempotencyKey }, { cause });
      }
      // An attempt that the timeout cut off is less informative than the previous one.
      if (!timeout.signal.aborted || !reasons.has(url)) reasons.set(url, describeError(cause));
      if (attemptResult.isFinal) permanentlyFailed.add(url);
      if (connection.members.all().every((memberUrl) => permanentlyFailed.has(memberUrl))) {
        const message = `no member can be called: ${describeFailures().join(", ")}`;
        throw new UnansweredError(message, { outcome, idempotencyKey }, { cause });
      }
    }
  } catch (error) {
    if (error !== timeout.signal.reason) throw error;
    signal?.throwIfAborted();
    const message = `no response in ${timeoutMs} ms from ${describeFailures().join(", ")}`;
    throw new UnansweredError(message, { outcome, idempotencyKey }, { cause });
  } finally {
    timeout.clear();
  }
}

/**
 * A refusal is normally definite, as earlier tries of the same command would have been refused too. There are two
 * exceptions. Authentication and permission errors can change between attempts. And checks before the command is executed ignore idempotency keys: a
 * member with another release, or a proxy, may have other routes.
 */
function toRefusedError(
  problem: Problem,
  earlierAttempts: Pick<CallError, "outcome" | "idempotencyKey">,
) {
  const { status, code } = problem;
  const isBeforeService =
    status === 401 || status === 403 || code === keyUnsupported || /^(request|http)\./.test(code);
  return new RefusedError(
    problem,
    isBeforeService ? earlierAttempts : { ...earlierAttempts, outcome: "definite" },
  );
}

type AttemptContext = Omit<Connection, "token"> & {
  readonly token: string | undefined;
  readonly signal: AbortSignal;
  readonly isFirstAtMember: boolean;
};

async function attemptCall<Result>(
  { members, discover, send, token, signal: outer, isFirstAtMember }: AttemptContext,
  { method, path, headers, body, kind, idempotencyKey }: Request,
  member: string,
  read: (response: Response, member: string) => Result | Promise<Result>,
): Promise<AttemptResult<Result>> {
  const requestHeaders = new Headers({
    ...headers,
    ...(idempotencyKey === null ? {} : { "idempotency-key": idempotencyKey }),
    ...(token === undefined ? {} : { authorization: token }),
  });
  // A redirect would turn a command into a GET request, whose response could be mistaken for the command's result.
  const redirect = method === "GET" ? "follow" : "manual";
  discover(member);
  const timeout = createTimeout(attemptTimeoutMs, outer);
  try {
    // A write has no second attempt, so it gets the call's whole time.
    const signal = kind === "write" ? outer : timeout.signal;
    const init = {
      method,
      headers: requestHeaders,
      body,
      signal,
      redirect,
      cache: "no-store",
    } as const;
    const response = await send(member, path, init);
    if (response.ok) {
      const result = await read(response, member);
      members.markSucceeded(member);
      return { kind: "succeeded", result };
    }
    const problem = await readProblem(response);
    if (!isRetryable(problem)) return { kind: "refused", problem };
    const { code, title, detail = title, leader } = problem;
    // A raw route or a proxy can send any status after the write has run.
    const outcome = kind === "write" && isForeign(problem) ? "indefinite" : problem.outcome;
    const backoffMs = parseRetryAfterMs(response);
    members.markFailed(member, backoffMs);
    if (typeof leader === "string") members.markLeader(leader);
    const cause = new Error(`${code}: ${detail}`);
    // Back off from all members, because they would forward the call to the same overloaded leader.
    const pauseMs = code === "overloaded" ? (backoffMs ?? 0) : 0;
    return { kind: "failed", outcome, cause, pauseMs, isFinal: false };
  } catch (error) {
    const relayError = error instanceof RelayError ? error : null;
    // Another relay would learn the client's address, so a relay gets a second try with a new key.
    if (!relayError?.isKeyUnknown || !isFirstAtMember)
      members.markFailed(member, relayError?.backoffMs);
    const isFinal = error instanceof DoNotRetryError;
    const isUnsent = isFinal || hasFailedToConnect(error);
    const outcome = isUnsent ? "definite" : (relayError?.outcome ?? "indefinite");
    return { kind: "failed", outcome, cause: error, pauseMs: 0, isFinal };
  } finally {
    timeout.clear();
  }
}
