/** The state of the link from one node to another, in one direction. */

export type LinkState = {
  /** The link silently blocks all traffic. The proxy buffers the bytes that a real network would retransmit. */
  readonly isCut: boolean;
  /** Delay of every chunk. */
  readonly delayMs: number;
  /** Maximum of an additional random delay for each chunk. */
  readonly jitterMs: number;
  /**
   * The probability that a chunk is delayed by simulated packet loss. TCP loses no bytes, but retransmits them after a
   * timeout that doubles each time.
   */
  readonly loss: number;
  /** `null`: no limit. */
  readonly bytesPerSecond: number | null;
};

export const openLink: LinkState = {
  isCut: false,
  delayMs: 0,
  jitterMs: 0,
  loss: 0,
  bytesPerSecond: null,
};

export type Link = {
  state(): LinkState;
  set(state: LinkState): void;
  /** Calls `listener` after each change. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void;
  /** Calls `listener` just before bytes are delivered to the receiver. Returns a function that unsubscribes. */
  onDelivery(listener: (bytes: number) => void): () => void;
  notifyDelivery(bytes: number): void;
};

export function createLink(): Link {
  let current = openLink;
  const changeListeners = new Set<() => void>();
  const deliveryListeners = new Set<(bytes: number) => void>();
  return {
    state: () => current,
    set(state) {
      current = state;
      for (const listener of [...changeListeners]) listener();
    },
    onChange: (listener) => subscribe(changeListeners, listener),
    onDelivery: (listener) => subscribe(deliveryListeners, listener),
    notifyDelivery(bytes) {
      for (const listener of [...deliveryListeners]) listener(bytes);
    },
  };
}

function subscribe<T>(listeners: Set<T>, listener: T): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

/** The first retransmission comes after 200 ms (Linux's minimum), and the timeout doubles for each further one. */
const retransmitMs = 200;
const retransmissionsMax = 5;

/**
 * Computes how long a chunk is delayed on a lossy link.
 * @param random returns a number from 0 up to, but excluding, 1
 */
export function stallMs(loss: number, random: () => number): number {
  let [totalDelayMs, timeoutMs] = [0, retransmitMs];
  for (let count = 0; count < retransmissionsMax && random() < loss; count += 1) {
    totalDelayMs += timeoutMs;
    timeoutMs *= 2;
  }
  return totalDelayMs;
}
