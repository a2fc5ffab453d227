/** The two directions of a streaming call, independent of gRPC and JSON. */

export type Reservation = {
  /** null if the memory is available now. Rejects with EtcdError noAnswerRoom. */
  readonly turn: Promise<void> | null;
  /** Takes effect once the answers that were given so far are sent. */
  release(): void;
};

/** Takes the answers of one call. */
export type ResponseStream<Response> = {
  /** @returns false once the client lags; then wait for `drained` */
  send(response: Response): boolean;
  /**
   * For an answer that is encoded while it is sent. The client lags until `drained`.
   *
   * @param heldBytes the memory that the answer holds until then
   */
  sendLong?(response: Response, heldBytes: number): void;
  /** Asks for the memory of answers that are too large to build for every client at once. */
  reserve?(bytes: number): Reservation;
  /** Ends the call. Without an error, it succeeded. */
  end(error?: unknown): void;
};

/** Takes what the client sends during the call. */
export type StreamHandler<Request> = {
  receive(request: Request): void;
  /** The client takes answers again. */
  drained(): void;
  /** The client has sent everything; answers may still be due. */
  finished(): void;
};
