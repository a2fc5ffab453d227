/** The errors of a call. */

/**
 * `definite`: the call had no effect, and never will. `indefinite`: the call may have taken effect, or may still do so.
 */
export type Outcome = "definite" | "indefinite";

/** A problem document (RFC 9457), with any fields that a service adds. */
export type Problem = {
  readonly status: number;
  /** Machine-readable, such as "flag.unknown". */
  readonly code: string;
  readonly title: string;
  readonly outcome: Outcome;
  /** Human-readable. */
  readonly detail?: string;
  /** Set if an idempotency key was refused because the command is anchored. */
  readonly isAnchored?: boolean;
  readonly [more: string]: unknown;
};

export class CallError extends Error {
  override readonly name: string = "CallError";
  readonly outcome: Outcome;
  /**
   * The idempotency key of a command. A new call with the same key gets the first call's response, if there was one.
   */
  readonly idempotencyKey: string | null;

  constructor(
    message: string,
    { outcome, idempotencyKey }: Pick<CallError, "outcome" | "idempotencyKey">,
    options?: ErrorOptions,
  ) {
    super(message, options);
    this.outcome = outcome;
    this.idempotencyKey = idempotencyKey;
  }
}

/** The cluster refused the call, and would refuse it again. */
export class RefusedError extends CallError {
  override readonly name = "RefusedError";
  readonly status: number;
  readonly code: string;
  readonly problem: Problem;

  constructor(problem: Problem, call: Pick<CallError, "outcome" | "idempotencyKey">) {
    const { code, title, detail = title } = problem;
    super(detail.endsWith(code) ? detail : `${code}: ${detail}`, call);
    this.status = problem.status;
    this.code = code;
    this.problem = problem;
  }
}

/**
 * No member responded in time. The message gives each member's last error, or the reason why it could not be called.
 * `cause` is the most recent error.
 */
export class UnansweredError extends CallError {
  override readonly name = "UnansweredError";
}

/**
 * The response to a call with `anchored` lacks the confirmation. Hosts may still undo what it wrote or read, so its
 * result is withheld.
 */
export class UnconfirmedError extends CallError {
  override readonly name = "UnconfirmedError";
  readonly status: number;
  /** "anchored.ignored" if the call has succeeded without the confirmation, and otherwise the error's, such as "grpc.8". */
  readonly code: string;

  constructor(
    message: string,
    { status, code }: Pick<Problem, "status" | "code">,
    call: Pick<CallError, "outcome" | "idempotencyKey">,
  ) {
    super(message, call);
    this.status = status;
    this.code = code;
  }
}

/**
 * Nothing was sent, and retrying this member would fail too. The call fails once every member has failed in this way.
 */
export class DoNotRetryError extends Error {}

/** An error outside the encryption: of the member that relays an oblivious call, or of a page's gateway. */
export class RelayError extends Error {
  readonly outcome: Outcome;
  /** How long to avoid this member, from its `Retry-After` header. */
  readonly backoffMs: number | undefined;
  /** Whether the relay claims that the gateway does not know the key, as after a restart. */
  readonly isKeyUnknown: boolean;

  constructor(
    message: string,
    fields: Pick<RelayError, "outcome" | "backoffMs"> & { readonly isKeyUnknown?: boolean },
  ) {
    super(message);
    this.outcome = fields.outcome;
    this.backoffMs = fields.backoffMs;
    this.isKeyUnknown = fields.isKeyUnknown ?? false;
  }
}

/** Includes the cause's message, because that is the only place where Node.js's `fetch` reports what failed. */
export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const causeMessage = error.cause instanceof Error ? error.cause.message : "";
  return error.message.includes(causeMessage) ? error.message : `${error.message}: ${causeMessage}`;
}

/** Whether `fetch` has certainly sent nothing. Browsers hide the reason for a failure, so there it is always false. */
export function hasFailedToConnect(error: unknown): boolean {
  const { code } = Object(Object(error).cause ?? error);
  return ["ECONNREFUSED", "ENOTFOUND", "UND_ERR_CONNECT_TIMEOUT"].includes(code);
}
