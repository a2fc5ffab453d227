/** Signals the end of a call: its client has disconnected, or no longer waits. */

/** The reason for every abort. Without one, Node.js would create an error with a stack each time. */
export const callEndedError = new Error("the call has ended");

/**
 * Creates a real AbortSignal only if somebody listens to it. Creating one takes 1 µs and allocates 1 KB, and most calls
 * end before anybody needs it.
 */
export class LazySignal {
  aborted = false;
  #controller: AbortController | null = null;

  abort(): void {
    this.aborted = true;
    this.#controller?.abort(callEndedError);
  }

  get nodeSignal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.aborted) this.#controller.abort(callEndedError);
    return this.#controller.signal;
  }
}

export type CallSignal = AbortSignal | LazySignal;

/** A real AbortSignal, to listen to or to pass to Node's own functions. */
export function toAbortSignal(signal: CallSignal): AbortSignal {
  return signal instanceof LazySignal ? signal.nodeSignal : signal;
}
