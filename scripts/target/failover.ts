/**
 * Sends a request to one member after another until one serves it. It is for what the client library does not send:
 * files, etcd's API, and requests that are passed on.
 *
 * Safety assumes: a request that throws MemberError can be repeated. It reads, has an idempotency key, or was not sent.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type HealthWatch, watchHealth } from "./health.ts";

/** This member did not serve the request. Another one may. */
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

/** No member served the request. The message has the reason of each. */
export class NoMemberError extends Error {
  override readonly name = "NoMemberError";
}

export type Failover = {
  /** For a stream that outlasts its request. If the member becomes unhealthy, later requests go to another one. */
  watch(member: string): HealthWatch;
  /**
   * @param request its signal aborts if the member becomes unhealthy, or the caller's signal aborts
   * @throws NoMemberError; any error of `request` except MemberError; the reason of the caller's signal
   */
  send<Result>(
    request: (member: string, signal: AbortSignal) => Promise<Result>,
    options?: SendOptions,
  ): Promise<Result>;
};

export type SendOptions = {
  /** How long to start over while a failure is temporary. By default each member is tried once. */
  readonly waitMs?: number;
  readonly signal?: AbortSignal | undefined;
};

const retryDelayMs = 1_000;

/** @param members the best one first. A member that fails goes to the end, for later requests too. */
export function createFailover(members: readonly string[]): Failover {
  let order = members;

  function putLast(member: string): void {
    order = [...order.filter((other) => other !== member), member];
  }

  function watch(member: string): HealthWatch {
    const health = watchHealth(member, members);
    health.signal.addEventListener("abort", () => putLast(member));
    return health;
  }

  async function sendTo<Result>(
    member: string,
    request: (member: string, signal: AbortSignal) => Promise<Result>,
    outer: AbortSignal | undefined,
  ): Promise<Result | MemberError> {
    outer?.throwIfAborted();
    const { signal, stop } = watch(member);
    try {
      return await request(member, outer === undefined ? signal : AbortSignal.any([signal, outer]));
    } catch (error) {
      outer?.throwIfAborted();
      if (error instanceof MemberError || error instanceof UnknownOutcomeError) putLast(member);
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
