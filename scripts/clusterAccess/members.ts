/**
 * Runs the commands' long requests in the client library's loop: file transfers, etcd's API, sign-ins and forwarded
 * requests. They have no time limit that could reveal a hanging member, so the member's health is monitored instead.
 */
import type { CallKind } from "../../node/client/callKind.ts";
import { createDiscovery } from "../../node/client/discovery.ts";
import { hasFailedToConnect } from "../../node/client/errors.ts";
import { createMembers, parseBaseUrl } from "../../node/client/members.ts";
import { tryMembers } from "../../node/client/tryMembers.ts";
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

export type OpenMembers = {
  /** For a stream that outlasts its request. If the member becomes unhealthy, later requests go to another member. */
  watch(member: string): HealthWatch;
  /**
   * @param request sends the request to one member. Its signal aborts if that member becomes unhealthy, or if the
   * caller's signal aborts.
   * @throws UnansweredError with each member's reason; any error of `request` except MemberError; the signal's reason
   */
  send<Result>(
    request: (member: string, signal: AbortSignal) => Promise<Result>,
    options?: SendOptions,
  ): Promise<Result>;
};

type SendOptions = {
  /** The default is `read`. */
  readonly kind?: CallKind;
  /** How long to keep retrying while a failure is temporary. By default the request ends once each member has failed. */
  readonly waitMs?: number;
  readonly signal?: AbortSignal | undefined;
};

/**
 * @param urls in order of preference
 * @param discovers whether to use the members that the given ones list too
 */
export function openMembers(urls: readonly string[], { discovers = false } = {}): OpenMembers {
  const nowMs = () => performance.now();
  const members = createMembers(urls, nowMs);
  const { fetch } = defaultTransport;
  const discover = discovers ? createDiscovery({ members, fetch }, nowMs) : null;
  /** Callers look a member up by the URL that they gave, for example to find its pin. */
  const givenUrls = new Map(urls.map((url) => [parseBaseUrl(url), url]));

  function watch(url: string): HealthWatch {
    const member = parseBaseUrl(url);
    const health = watchHealth(member, members.all());
    health.signal.addEventListener("abort", () => members.markFailed(member));
    return health;
  }

  // Asked at once, because the first request may come when the given members are gone.
  discover?.(members.next().url);
  return {
    watch,
    send(request, { kind = "read", waitMs = 0, signal } = {}) {
      const endMs = nowMs() + waitMs;
      const call = { kind, idempotencyKey: null };
      return tryMembers(members, call, signal ? { signal } : {}, async (attempt) => {
        const { member } = attempt;
        discover?.(member);
        const health = watch(member);
        try {
          const ended = AbortSignal.any([health.signal, attempt.signal]);
          const result = await request(givenUrls.get(member) ?? member, ended);
          members.markSucceeded(member);
          return { result };
        } catch (cause) {
          signal?.throwIfAborted();
          if (!(cause instanceof MemberError)) throw cause;
          members.markFailed(member);
          // A discovered member may never be reachable from here, for example behind `connect`.
          const isFinal = !cause.isTemporary || !givenUrls.has(member) || nowMs() >= endMs;
          return { outcome: hasFailedToConnect(cause) ? "definite" : "indefinite", cause, isFinal };
        } finally {
          health.stop();
        }
      });
    },
  };
}
