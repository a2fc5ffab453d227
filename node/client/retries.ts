/** Sends a call over HTTP to one member after another, always with the same idempotency key. */
import { anchoredKeyPrefix } from "../src/framework/anchoredKey.ts";
import type { Discover } from "./discovery.ts";
import {
  type CallError,
  DoNotRetryError,
  hasFailedToConnect,
  type Problem,
  RefusedError,
  RelayError,
  UnansweredError,
} from "./errors.ts";
import type { Members } from "./members.ts";
import { isForeign, isRetryable, parseRetryAfterMs, readProblem } from "./problem.ts";
import type { CallOptions, Request } from "./request.ts";
import { createTimeout, runUntilAborted } from "./timeout.ts";
import { type Failure, tryMembers } from "./tryMembers.ts";

export type Connection = {
  readonly members: Members;
  readonly discover: Discover;
  readonly send: Send;
  readonly token: () => string | undefined | Promise<string | undefined>;
  /** The default, for calls without their own timeout. */
  readonly timeoutMs: number;
  /** The default for an anchored call or a raw route's write, whose attempts are not cut short. */
  readonly onceTimeoutMs: number;
};

/** @param path including the query */
export type Send = (member: string, path: string, init: RequestInit) => Promise<Response>;

type AttemptResult<Result> = { readonly result: Result } | { readonly problem: Problem } | Failure;

/** A working member responds within 5 s, at least with an error. */
const attemptTimeoutMs = 6_000;
const keyUnsupported = "idempotency.unsupported";

/**
 * @param read reads the result from a response, within the attempt's timeout
 * @throws RefusedError, UnansweredError; or the signal's reason
 */
export async function callWithRetries<Result>(
  connection: Connection,
  request: Request,
  options: CallOptions,
  read: (response: Response, member: string) => Result | Promise<Result>,
): Promise<Result> {
  const startMs = performance.now();
  const { idempotencyKey: key } = request;
  const withRemainingTime = () =>
    options.timeoutMs === undefined
      ? options
      : { ...options, timeoutMs: options.timeoutMs - Math.floor(performance.now() - startMs) };
  try {
    const defaultMs = isAnchored(key) ? connection.onceTimeoutMs : connection.timeoutMs;
    const timed = { ...options, timeoutMs: options.timeoutMs ?? defaultMs };
    // Members protect a key only for the time of an ordinary call.
    const repeatsUntilMs = startMs + (options.timeoutMs ?? connection.timeoutMs);
    return await sendToMembers(connection, request, timed, read, repeatsUntilMs);
  } catch (error) {
    // After an indefinite attempt, a version of the service that takes a key may have run the call.
    const takesNoKey =
      error instanceof RefusedError &&
      error.code === keyUnsupported &&
      error.outcome === "definite";
    if (!takesNoKey || key === null) throw error;
    if (error.problem.isAnchored === true && !isAnchored(key)) {
      const anchored = { ...request, idempotencyKey: anchoredKeyPrefix + key };
      return await callWithRetries(connection, anchored, withRemainingTime(), read);
    }
    if (request.hasOwnKey) throw error;
  }
  // Only members know that a route takes no key, because it is raw, or anchored at a member of 0.7.0.
  const write = { ...request, kind: "write", idempotencyKey: null } as const;
  const { timeoutMs = connection.onceTimeoutMs } = withRemainingTime();
  return await sendToMembers(connection, write, { ...options, timeoutMs }, read);
}

function isAnchored(idempotencyKey: string | null): boolean {
  return idempotencyKey?.startsWith(anchoredKeyPrefix) === true;
}

function sendToMembers<Result>(
  connection: Connection,
  request: Request,
  options: CallOptions,
  read: (response: Response, member: string) => Result | Promise<Result>,
  repeatsUntilMs = Number.POSITIVE_INFINITY,
): Promise<Result> {
  return tryMembers(connection.members, request, options, async (attempt) => {
    const { member, signal, outcome, isFirstAtMember } = attempt;
    const earlierAttempts = { outcome, idempotencyKey: request.idempotencyKey };
    if (
      isAnchored(request.idempotencyKey) &&
      outcome === "indefinite" &&
      performance.now() > repeatsUntilMs
    )
      throw new UnansweredError("no anchor has confirmed the call in time", earlierAttempts);
    let token: string | undefined;
    try {
      token = await runUntilAborted(signal, connection.token);
    } catch (cause) {
      if (cause !== signal.reason)
        throw new UnansweredError(`could not get a token: ${cause}`, earlierAttempts, { cause });
      return { outcome, cause: new Error("still waiting for the token"), isFinal: false };
    }
    const context = { ...connection, token, signal, isFirstAtMember };
    const ended = await attemptCall(context, request, member, read);
    if ("problem" in ended) throw toRefusedError(ended.problem, earlierAttempts);
    return ended;
  });
}

export async function parseResult(response: Response): Promise<unknown> {
  return response.status === 204 ? undefined : response.json();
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
  const isBeforeAnchoring =
    code === "command.refused" && isAnchored(earlierAttempts.idempotencyKey);
  return new RefusedError(
    problem,
    isBeforeService || isBeforeAnchoring
      ? earlierAttempts
      : { ...earlierAttempts, outcome: "definite" },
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
    // A write has no second attempt, and an anchor takes long, so these get the call's whole time.
    const signal = kind === "write" || isAnchored(idempotencyKey) ? outer : timeout.signal;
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
      return { result };
    }
    const problem = await readProblem(response);
    if (!isRetryable(problem)) return { problem };
    const { code, title, detail = title, leader } = problem;
    // A raw route or a proxy can send any status after the write has run.
    const outcome = kind === "write" && isForeign(problem) ? "indefinite" : problem.outcome;
    const backoffMs = parseRetryAfterMs(response);
    members.markFailed(member, backoffMs);
    if (typeof leader === "string") members.markLeader(leader);
    const cause = new Error(`${code}: ${detail}`);
    // Back off from all members, because they would forward the call to the same overloaded leader.
    const pauseMs = code === "overloaded" ? (backoffMs ?? 0) : 0;
    return { outcome, cause, pauseMs, isFinal: false };
  } catch (error) {
    const relayError = error instanceof RelayError ? error : null;
    // Another relay would learn the client's address, so a relay gets a second try with a new key.
    if (!relayError?.isKeyUnknown || !isFirstAtMember)
      members.markFailed(member, relayError?.backoffMs);
    const isFinal = error instanceof DoNotRetryError;
    const isUnsent = isFinal || hasFailedToConnect(error);
    const outcome = isUnsent ? "definite" : (relayError?.outcome ?? "indefinite");
    return { outcome, cause: error, isFinal };
  } finally {
    timeout.clear();
  }
}
