/**
 * Verifies signatures in a separate process that exists only while it is needed. In the node's own process, the library
 * would take a quarter of an idle node's memory, which even a worker thread does not release. It would also block the
 * event loop, which must send heartbeats, for tens of milliseconds per quote.
 *
 * Safety assumes: only that the process's responses are correct. A missing result never counts as accepted.
 */
import { getCompileCacheDir } from "node:module";
import { type Forked, forkFromThread } from "./forkedAside.ts";
import type { SignatureRequest, SignatureResult, VerifySignatures } from "./quoteSignatures.ts";
import { program, ready, role, type VerifyResponse } from "./quoteSignaturesMain.ts";

export type VerifierProcess = {
  /** Rejects when the process fails, or stops responding. */
  readonly verify: VerifySignatures;
  /**
   * Starts the process ahead of a request. A new process also repeats the last accepted request, and its result is
   * discarded. The first quote takes several times as long as later ones, which share most of its certificates.
   */
  prepare(): void;
  close(): void;
};

type PendingRequest = {
  readonly settle: (result: SignatureResult) => void;
  readonly fail: (error: Error) => void;
};

/** Enough memory for the objects of one quote at a time. */
const memoryFlags = ["--max-old-space-size=64", "--max-semi-space-size=1"];

/** How long a prepared process waits for its first request. That is enough for a member to restart on a busy machine. */
const preparedMs = 20_000;

export function createVerifierProcess(
  options: {
    readonly silenceMsMax?: number;
    readonly idleMs?: number;
    readonly program?: string;
  } = {},
): VerifierProcess {
  // The timeout is longer than any peer waits, so on a busy machine a late result is still available when the peer
  // reconnects. It counts from the process's last message, not from each request. Otherwise a slow process that makes
  // progress would be killed with all its work, and the next process would start from the beginning.
  const { silenceMsMax = 30_000, idleMs = 5_000 } = options;
  const pendingRequests = new Map<number, PendingRequest>();
  let currentChild: Forked | null = null;
  let lastId = 0;
  let expectsRequest = false;
  let lastAccepted: SignatureRequest | null = null;
  let idleTimer: NodeJS.Timeout | undefined;
  let silenceTimer: NodeJS.Timeout | undefined;

  function restartSilenceTimer(child: Forked): void {
    clearTimeout(silenceTimer);
    const reason = `the verifier process did not respond for ${silenceMsMax} ms`;
    silenceTimer = setTimeout(() => abandon(child, reason), silenceMsMax);
  }

  function start(): Forked {
    const cacheDirectory = getCompileCacheDir();
    const verifier = {
      path: options.program ?? program,
      args: [role],
      execArgv: memoryFlags,
      // The child gets no other variables, because it needs no addresses or credentials.
      env: cacheDirectory === undefined ? {} : { NODE_COMPILE_CACHE: cacheDirectory },
    };
    const child = forkFromThread(verifier, {
      onMessage(message) {
        if (currentChild === child && pendingRequests.size > 0) restartSilenceTimer(child);
        if (message === ready) return;
        const { id, result } = message as VerifyResponse;
        settle(id, (pending) =>
          result === null
            ? pending.fail(new Error("its verification failed"))
            : pending.settle(result),
        );
      },
      onError: (error) => abandon(child, `its verification failed: ${error.message}`),
      onExit: () => abandon(child, "its verification ended early"),
    });
    return child;
  }

  /** After a failure the process is not used again, as its last request may have damaged it. */
  function abandon(child: Forked, reason: string): void {
    if (currentChild !== child) return;
    currentChild = null;
    clearTimeout(idleTimer);
    clearTimeout(silenceTimer);
    child.kill();
    for (const id of [...pendingRequests.keys()])
      settle(id, (pending) => pending.fail(new Error(reason)));
  }

  function settle(id: number, complete: (pending: PendingRequest) => void): void {
    const pending = pendingRequests.get(id);
    if (pending === undefined) return;
    pendingRequests.delete(id);
    complete(pending);
    if (pendingRequests.size > 0) return;
    clearTimeout(silenceTimer);
    restartIdleTimer();
  }

  function restartIdleTimer(): void {
    clearTimeout(idleTimer);
    idleTimer = setTimeout(close, expectsRequest ? preparedMs : idleMs).unref();
  }

  function prepare(): void {
    if (currentChild === null && lastAccepted !== null) verify(lastAccepted).catch(() => undefined);
    expectsRequest = true;
    currentChild ??= start();
    if (pendingRequests.size === 0) restartIdleTimer();
  }

  function close(): void {
    if (currentChild !== null) abandon(currentChild, "the node is stopping");
  }

  function verify(request: SignatureRequest): Promise<SignatureResult> {
    clearTimeout(idleTimer);
    expectsRequest = false;
    currentChild ??= start();
    const child = currentChild;
    const id = lastId;
    lastId += 1;
    const { promise, resolve, reject } = Promise.withResolvers<SignatureResult>();
    if (pendingRequests.size === 0) restartSilenceTimer(child);
    function onResult(result: SignatureResult): void {
      if (result.kind === "accepted") lastAccepted = request;
      resolve(result);
    }
    pendingRequests.set(id, { settle: onResult, fail: reject });
    // If the request cannot be delivered, the process's exit or the timer ends the call.
    child.send({ id, request });
    return promise;
  }

  return { verify, prepare, close };
}
