/** The two directions of a streaming call, independent of gRPC and JSON. */

export type Reservation = {
  /** Resolves when the memory is reserved; null if it is available now. Rejects with EtcdError noAnswerRoom. */
  readonly ready: Promise<void> | null;
  /** Takes effect once the responses queued so far are sent. */
  release(): void;
};

/** Receives the responses of one call. */
export type ResponseStream<Response> = {
  /** @returns false once the client lags; then wait for `drained` */
  send(response: Response): boolean;
  /**
   * Sends a response that is encoded while it is sent. The client counts as lagging until `drained` is called.
   *
   * @param heldBytes the memory that the response holds until then
   */
  sendLong?(response: Response, heldBytes: number): void;
  /** Reserves memory for responses that are too large to build for every client at once. */
  reserve?(bytes: number): Reservation;
  /** Ends the call. Without an error, it succeeded. */
  end(error?: unknown): void;
};

/** Receives what the client sends during the call. */
export type StreamHandler<Request> = {
  receive(request: Request): void;
  /** The client accepts responses again. */
  drained(): void;
  /** The client has sent everything; responses may still be due. */
  finished(): void;
};
