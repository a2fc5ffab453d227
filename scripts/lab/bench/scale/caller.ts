/** Makes the calls that fill and read a store. As etcd's clients do, it retries calls that a busy member rejects. */
import { setTimeout as delay } from "node:timers/promises";
import { CallError, openChannel, statuses } from "../load/etcd/channel.ts";

export type Caller = Disposable & {
  /** @throws CallError if the call fails with a permanent error, or still fails after `retryForMs` */
  call(message: Uint8Array): Promise<Buffer>;
};

export type Destination = {
  readonly url: string;
  /** The method's path, such as "/etcdserverpb.KV/Put". */
  readonly path: string;
  /** Called with the reason each time that a call is retried. */
  readonly onRetry: (reason: string) => void;
};

const retryForMs = 60_000;
const pauseMs = 100;

export function openCaller({ url, path, onRetry }: Destination): Caller {
  let channel = openChannel(new URL(url), path);
  return {
    async call(message) {
      const endMs = performance.now() + retryForMs;
      for (;;) {
        if (!channel.isOpen()) channel = openChannel(new URL(url), path);
        try {
          return await channel.call(message);
        } catch (error) {
          if (!isTemporary(error) || performance.now() > endMs) throw error;
          onRetry(error.message);
          await delay(pauseMs);
        }
      }
    },
    [Symbol.dispose]: () => channel.close(),
  };
}

function isTemporary(error: unknown): error is CallError {
  if (!(error instanceof CallError)) return false;
  const { status, message } = error;
  // Check the message, because a full store returns the same status code as too many requests.
  return (
    status === statuses.unavailable ||
    status === statuses.deadlineExceeded ||
    message.includes("too many requests")
  );
}

/** Runs `job` for the numbers from 0 to `count - 1` on several connections. It stops at the first failure. */
export async function callMany(
  destination: Destination,
  { count, connections }: { readonly count: number; readonly connections: number },
  job: (caller: Caller, nth: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  async function work(): Promise<void> {
    using caller = openCaller(destination);
    try {
      while (next < count) await job(caller, next++);
    } finally {
      next = count;
    }
  }
  await Promise.all(Array.from({ length: Math.min(connections, count) }, work));
}
