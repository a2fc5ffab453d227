export type AnchoredRequest = {
  /** The owner of the budget that pays: an app's id, or `services/NAME`. */
  readonly app: string;
  /** The greatest number of the owner's recoveries that the caller accepts. */
  readonly recoveriesMax: number;
  /** Set for a call that its caller cannot safely repeat, such as a guess. It runs only if the chain has just responded. */
  readonly needsRecentRead?: boolean;
};

type KeyedOutcome = { readonly term: number; readonly index: number };

export type AnchoredCall = {
  /**
   * Call this in the same turn in which a write is sent.
   *
   * @returns the term in which the write is valid
   * @throws CallError leader.unknown, EtcdError anchorUnavailable
   */
  readonly beforeWrite: () => { readonly term: number };
  /**
   * Call this once the outcome is definite. Resolves when it may be revealed.
   *
   * @param keyed for a request with an idempotency key: the term in which it was sent, and the entry that has first run it
   * @throws EtcdError anchorUnconfirmed
   */
  confirm(signal: Pick<AbortSignal, "aborted">, keyed?: KeyedOutcome): Promise<void>;
};

/**
 * At the leader, resolves once an anchor covers an entry of its committed log. It pays for an anchor only if none does.
 *
 * @throws like `AdmitAnchoredCall`; EtcdError anchorUnconfirmed
 */
export type WaitForAnchor = (
  request: AnchoredRequest,
  signal: Pick<AbortSignal, "aborted">,
  index: number,
) => Promise<void>;

/**
 * Call this before an anchored call runs. Once it resolves, even a local read is linearizable.
 *
 * @throws EtcdError anchorUnsupported, anchorExhausted, anchorUnavailable; CallError
 */
export type AdmitAnchoredCall = (request: AnchoredRequest) => Promise<AnchoredCall>;
