/**
 * Sends a request to one member after another until a member serves it. It handles the requests that the client library
 * does not send: file transfers, etcd's API, and forwarded requests.
 *
 * Safety assumes that a request that throws MemberError can be retried, because it only reads, has an idempotency key,
 * or was not sent.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type HealthWatch, watchHealth } from "./health.ts";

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

const retryDelayMs = 1_000;

/**
 * @param members the members in order of preference. A member that fails moves to the end of the list, for later
 * requests too.
 */
export function createFailover(members: readonly string[]): Failover {
  let order = members;

  function moveToEnd(member: string): void {
    order = [...order.filter((other) => other !== member), member];
  }

  function watch(member: string): HealthWatch {
    const health = watchHealth(member, members);
    health.signal.addEventListener("abort", () => moveToEnd(member));
    return health;
  }

  async function sendTo<Result>(
    member: string,
    request: (member: string, signal: AbortSignal) => Promise<Result>,
    callerSignal: AbortSignal | undefined,
  ): Promise<Result | MemberError> {
    callerSignal?.throwIfAborted();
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

  return {
    watch,
    async send(request, { waitMs = 0, signal } = {}) {
      const endMs = performance.now() + waitMs;
      for (;;) {
        const failures: MemberError[] = [];
        for (const member of order) {
          const result = await sendTo(member, request, signal);
          if (!(result instanceof MemberError)) return result;
          failures.push(result);
        }
        if (performance.now() >= endMs || !failures.some(({ isTemporary }) => isTemporary)) {
          const reasons = new Set(failures.map(({ message }) => message));
          throw new NoMemberError([...reasons].join("; "), { cause: failures.at(-1) });
        }
        await pause(retryDelayMs, undefined, { signal });
      }
    },
  };
}
