/** TCP connections that enter at one member and come out at another, through their attested channel. Types only. */

export type Address = { readonly host: string; readonly port: number };

/** `target` tells apart the things under one name: at most 128 printable ASCII characters, without spaces. */
export type Route = { readonly member: string; readonly target: string };

/** Returns where a target listens at this member; null if it is not here. */
export type FindTarget = (target: string) => Promise<Address | null> | Address | null;

export type StreamListener = Address & {
  /** Each name has its own bounds and metrics. It has no spaces. */
  readonly name: string;
  /** Called for each connection, which goes to the first route that accepts it. */
  routes(): readonly Route[];
  /** A connection without traffic is reset after this time. Unset: never. */
  readonly idleMsMax?: number;
};

export type StreamListeners = {
  /**
   * Opens these listeners and closes all others, whose connections stay open. Addresses that were in use are tried
   * again.
   */
  set(listeners: readonly StreamListener[]): Promise<void>;
};

export type MemberStreams = {
  /** The address at which this node listens for clients. */
  readonly host: string;
  /** Lets members open connections to this name here. */
  offer(name: string, find: FindTarget): void;
  createEntrances(): StreamListeners;
};
