/**
 * Sends a request to one member after another until a member serves it. It handles the requests that the client library
 * does not send: file transfers, etcd's API, and forwarded requests.
 *
 * The library decides whether a request may be sent again, and keeps the list of members.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type CallKind, maySendAgain } from "../../node/client/callKind.ts";
import { createDiscovery } from "../../node/client/discovery.ts";
import { hasFailedToConnect, type Outcome, UnansweredError } from "../../node/client/errors.ts";
import { createMembers, parseBaseUrl } from "../../node/client/members.ts";
import { type HealthWatch, watchHealth } from "./health.ts";
import { defaultTransport } from "./transport.ts";

/** This member did not serve the request, but another member might. */
export class MemberError extends Error {
  override readonly name = "MemberError";
  /** Whether it is worth waiting for this member, as during an election. */
  readonly isTemporary: boolean;

  constructor(message: string, options: ErrorOptions & { readonly isTemporary: boolean }) {
    super(message, options);
    this.isTemporary = options.isTemporary;
  }
}

export type Failover = {
  /**
   * Monitors a member's health, for a stream that outlasts its request. If the member becomes unhealthy, later requests
   * go to another member.
   */
  watch(member: string): HealthWatch;
  /**
   * @param request sends the request to one member. Its signal aborts if that member becomes unhealthy, or if the
   * caller's signal aborts.
   * @throws UnansweredError with each member's reason; any error of `request` except MemberError; the abort reason of the caller's signal
   */
  send<Result>(
    request: (member: string, signal: AbortSignal) => Promise<Result>,
    options?: SendOptions,
  ): Promise<Result>;
};

export type SendOptions = {
  /** The default is `read`. */
  readonly kind?: CallKind;
  /** How long to keep retrying the members while a failure is temporary. By default each member is tried once. */
  readonly waitMs?: number;
  readonly signal?: AbortSignal | undefined;
};

export type FailoverOptions = {
  /** Whether to use the members that the given ones list too, as the client library does. */
  readonly discovers?: boolean;
};

const retryDelayMs = 1_000;

/**
 * @param members the members in order of preference. A member that fails moves to the end of the list, for later
 * requests too.
 */
export function createFailover(
  members: readonly string[],
  { discovers = false }: FailoverOptions = {},
): Failover {
  const nowMs = () => performance.now();
  const known = createMembers(members, nowMs);
  const discover = discovers
    ? createDiscovery({ members: known, fetch: defaultTransport.fetch }, nowMs)
    : null;
  /** Callers look a member up by the URL that they gave, for example to find its pin. */
  const givenUrls = new Map(members.map((url) => [parseBaseUrl(url), url]));
  const listMembers = () => known.all().map((url) => givenUrls.get(url) ?? url);
  const moveToEnd = (member: string) => known.markFailed(parseBaseUrl(member));

  function watch(member: string): HealthWatch {
    const health = watchHealth(member, listMembers());
    health.signal.addEventListener("abort", () => moveToEnd(member));
    return health;
  }

  async function sendTo<Result>(
    member: string,
    request: (member: string, signal: AbortSignal) => Promise<Result>,
    callerSignal: AbortSignal | undefined,
  ): Promise<Result | MemberError> {
    callerSignal?.throwIfAborted();
    discover?.(parseBaseUrl(member));
    const { signal, stop } = watch(member);
    try {
      return await request(
        member,
        callerSignal === undefined ? signal : AbortSignal.any([signal, callerSignal]),
      );
    } catch (error) {
      callerSignal?.throwIfAborted();
      if (!(error instanceof MemberError)) throw error;
      moveToEnd(member);
      return error;
    } finally {
      stop();
    }
  }

  // Asked at once, because the first request may come when the given members are gone.
  if (members[0] !== undefined) discover?.(parseBaseUrl(members[0]));
  return {
    watch,
    async send(request, { kind = "read", waitMs = 0, signal } = {}) {
      let outcome: Outcome = "definite";
      const endMs = performance.now() + waitMs;
      for (;;) {
        const failures: MemberError[] = [];
        let isWorthWaiting = false;
        for (const member of listMembers()) {
          const result = await sendTo(member, request, signal);
          if (!(result instanceof MemberError)) return result;
          if (kind !== "read" && !hasFailedToConnect(result)) outcome = "indefinite";
          if (!maySendAgain(kind, outcome)) throw toUnansweredError([result], outcome);
          failures.push(result);
          // A discovered member may never be reachable from here, for example behind `connect`.
          isWorthWaiting ||= result.isTemporary && members.includes(member);
        }
        if (performance.now() >= endMs || !isWorthWaiting)
          throw toUnansweredError(failures, outcome);
        await pause(retryDelayMs, undefined, { signal });
      }
    },
  };
}

function toUnansweredError(failures: readonly MemberError[], outcome: Outcome): UnansweredError {
  const reasons = [...new Set(failures.map(({ message }) => message))].join("; ");
  return new UnansweredError(
    reasons,
    { outcome, idempotencyKey: null },
    { cause: failures.at(-1) },
  );
}
