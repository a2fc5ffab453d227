/**
 * Verifies signatures in a separate process that exists only while it is needed. In the node's own process, the library
 * would take a quarter of an idle node's memory, which even a thread does not give back. It would also block the event
 * loop, which must send heartbeats, for tens of milliseconds per quote.
 *
 * Safety assumes: only that the process's responses are right. A missing result never counts as a yes.
 */
import { getCompileCacheDir } from "node:module";
import { type Forked, forkFromThread } from "./forkedAside.ts";
import type { SignatureResult, VerifySignatures } from "./quoteSignatures.ts";
import { program, ready, role, type VerifyResponse } from "./quoteSignaturesMain.ts";

export type VerifierProcess = {
  /** Rejects when the process fails, or stops responding. */
  readonly verify: VerifySignatures;
  close(): void;
};

type PendingRequest = {
  readonly settle: (answer: SignatureResult) => void;
  readonly fail: (error: Error) => void;
};

/** Enough memory for the objects of one quote at a time. */
const flags = ["--max-old-space-size=64", "--max-semi-space-size=1"];

export function createVerifierProcess(
  options: {
    readonly silenceMsMax?: number;
    readonly idleMs?: number;
    readonly program?: string;
  } = {},
): VerifierProcess {
  // This is longer than any peer waits: on a busy machine, a late result is still there when the peer returns. The time
  // counts from the process's last message, not from each request. Otherwise a slow process that makes progress would
  // be ended with all its work, and the next one would start from the beginning.
  const { silenceMsMax = 30_000, idleMs = 5_000 } = options;
  const waiting = new Map<number, PendingRequest>();
  let current: Forked | null = null;
  let lastId = 0;
  let idle: NodeJS.Timeout | undefined;
  let silence: NodeJS.Timeout | undefined;

  function restartSilenceTimer(child: Forked): void {
    clearTimeout(silence);
    const reason = `its verification said nothing for ${silenceMsMax} ms`;
    silence = setTimeout(() => abandon(child, reason), silenceMsMax);
  }

  function start(): Forked {
    const cacheDirectory = getCompileCacheDir();
    const verifier = {
      path: options.program ?? program,
      args: [role],
      execArgv: flags,
      // It does not need addresses and credentials.
      env: cacheDirectory === undefined ? {} : { NODE_COMPILE_CACHE: cacheDirectory },
    };
    const child = forkFromThread(verifier, {
      onMessage(message) {
        if (current === child) restartSilenceTimer(child);
        if (message === ready) return;
        const { id, answer } = message as VerifyResponse;
        settle(id, (one) =>
          answer === null ? one.fail(new Error("its verification failed")) : one.settle(answer),
        );
      },
      onError: (error) => abandon(child, `its verification failed: ${error.message}`),
      onExit: () => abandon(child, "its verification ended early"),
    });
    return child;
  }

  /** After a failure the process is not used again, as its last request may have damaged it. */
  function abandon(child: Forked, reason: string): void {
    if (current !== child) return;
    current = null;
    clearTimeout(idle);
    clearTimeout(silence);
    child.kill();
    for (const id of [...waiting.keys()]) settle(id, (one) => one.fail(new Error(reason)));
  }

  function settle(id: number, end: (one: PendingRequest) => void): void {
    const one = waiting.get(id);
    if (one === undefined) return;
    waiting.delete(id);
    end(one);
    if (waiting.size > 0) return;
    clearTimeout(silence);
    clearTimeout(idle);
    idle = setTimeout(close, idleMs).unref();
  }

  function close(): void {
    if (current !== null) abandon(current, "the node is stopping");
  }

  function verify(question: Parameters<VerifySignatures>[0]): Promise<SignatureResult> {
    clearTimeout(idle);
    current ??= start();
    const child = current;
    const id = lastId;
    lastId += 1;
    const { promise, resolve, reject } = Promise.withResolvers<SignatureResult>();
    if (waiting.size === 0) restartSilenceTimer(child);
    waiting.set(id, { settle: resolve, fail: reject });
    // If it cannot be delivered, the exit or the timer ends the call.
    child.send({ id, question });
    return promise;
  }

  return { verify, close };
}
