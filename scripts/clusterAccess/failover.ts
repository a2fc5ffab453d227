/**
 * Sends a request to one member after another until a member serves it. It handles the requests that the client library
 * does not send: file transfers, etcd's API, and forwarded requests.
 *
 * Safety assumes that a request that throws MemberError can be retried, because it only reads, has an idempotency key,
 * or was not sent.
 */
import { setTimeout as pause } from "node:timers/promises";
import { createDiscovery } from "../../node/client/discovery.ts";
import { createMembers } from "../../node/client/members.ts";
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

/** The member failed, and may have executed a write that cannot be repeated. The next request goes to another member. */
export class UnknownOutcomeError extends Error {
  override readonly name = "UnknownOutcomeError";
}

/** No member served the request. The message lists each member's reason. */
export class NoMemberError extends Error {
  override readonly name = "NoMemberError";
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
   * @throws NoMemberError; any error of `request` except MemberError; the abort reason of the caller's signal
   */
  send<Result>(
    request: (member: string, signal: AbortSignal) => Promise<Result>,
    options?: SendOptions,
  ): Promise<Result>;
};

export type SendOptions = {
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
  let order = members;
  const discover = discovers ? createMemberDiscovery(members, setDiscovered) : null;

  function setDiscovered(discovered: readonly string[]): void {
    const known = [...members, ...discovered];
    order = [...new Set([...order.filter((member) => known.includes(member)), ...known])];
  }

  function moveToEnd(member: string): void {
    order = [...order.filter((other) => other !== member), member];
  }

  function watch(member: string): HealthWatch {
    const health = watchHealth(member, order);
    health.signal.addEventListener("abort", () => moveToEnd(member));
    return health;
  }

  async function sendTo<Result>(
    member: string,
    request: (member: string, signal: AbortSignal) => Promise<Result>,
    callerSignal: AbortSignal | undefined,
  ): Promise<Result | MemberError> {
    callerSignal?.throwIfAborted();
    discover?.(member);
    const { signal, stop } = watch(member);
    try {
      return await request(
        member,
        callerSignal === undefined ? signal : AbortSignal.any([signal, callerSignal]),
      );
    } catch (error) {
      callerSignal?.throwIfAborted();
      if (error instanceof MemberError || error instanceof UnknownOutcomeError) moveToEnd(member);
      if (error instanceof MemberError) return error;
      throw error;
    } finally {
      stop();
    }
  }

  // Asked at once, because the first request may come when the given members are gone.
  if (members[0] !== undefined) discover?.(members[0]);
  return {
    watch,
    async send(request, { waitMs = 0, signal } = {}) {
      const endMs = performance.now() + waitMs;
      for (;;) {
        const failures: MemberError[] = [];
        let isWorthWaiting = false;
        for (const member of order) {
          const result = await sendTo(member, request, signal);
          if (!(result instanceof MemberError)) return result;
          failures.push(result);
          // A discovered member may never be reachable from here, for example behind `connect`.
          isWorthWaiting ||= result.isTemporary && members.includes(member);
        }
        if (performance.now() >= endMs || !isWorthWaiting) {
          const reasons = new Set(failures.map(({ message }) => message));
          throw new NoMemberError([...reasons].join("; "), { cause: failures.at(-1) });
        }
        await pause(retryDelayMs, undefined, { signal });
      }
    },
  };
}

/**
 * @param onDiscovered receives the listed members that are not among the given ones
 * @returns a function that fetches a member's list in the background, unless the list is recent
 */
function createMemberDiscovery(
  given: readonly string[],
  onDiscovered: (members: readonly string[]) => void,
): (member: string) => void {
  const nowMs = () => performance.now();
  // It drops the URLs that must not be used, such as plain HTTP beside TLS.
  const known = createMembers(given, nowMs);
  const normalized = known.all();
  function setDiscovered(urls: readonly string[]): void {
    known.setDiscovered(urls);
    onDiscovered(known.all().filter((url) => !normalized.includes(url)));
  }
  const members = { ...known, setDiscovered };
  const discover = createDiscovery({ members, fetch: defaultTransport.fetch }, nowMs);
  return (member) => discover(member.replace(/\/+$/, ""));
}
